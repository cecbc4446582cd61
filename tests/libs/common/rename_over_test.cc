#include "truss/common/rename_over.h"

#include <doctest/doctest.h>

#include "truss/common/file_writes.h"
#include "truss/common/testing/smb_share.h"
#include "truss/common/testing/sweep.h"

namespace truss::testing {
namespace {

using FileNames = std::vector<std::string>;

std::unique_ptr<SimFileSystem> disk_with_two_files() {
  auto disk = std::make_unique<SimFileSystem>();
  REQUIRE(replace_file(*disk, "/db", "old"));
  REQUIRE(replace_file(*disk, "/copy", "new"));
  return disk;
}

/// Returns each file in the root directory as NAME=CONTENTS.
std::string root_files(FileSystem& fs) {
  std::string text;
  for (const std::string& name : fs.list("/").value_or(FileNames()))
    text += (text.empty() ? "" : " ") + name + "=" + read_file(fs, "/" + name).value_or("?");
  return text;
}

std::string recovered_files(SimFileSystem& disk) {
  SmbShare share(disk, true);
  REQUIRE(recover_replacements(share, "/", ReplacedFiles::kRemove));
  return root_files(disk);
}

Verdict is_before_or_after_rename(SimFileSystem& disk) {
  const std::string files = recovered_files(disk);
  return files == "copy=new db=old" || files == "db=new" ? "" : files;
}

}  // namespace

TEST_CASE("rename_over: one rename replaces a file wherever that works") {
  const auto disk = disk_with_two_files();
  const auto reader = disk->open("/db", {}).value();
  const std::uint64_t before = disk->points();
  REQUIRE(rename_over(*disk, "/copy", "/db"));
  CHECK(disk->points() == before + 1);
  CHECK(root_files(*disk) == "db=new");
}

TEST_CASE("rename_over: an open file on SMB survives a crash at any step, and in the recovery") {
  CrashSweep again({.copies_per_point = 8}, is_before_or_after_rename);
  CrashSweep sweep({.copies_per_point = 32}, [&](SimFileSystem& crashed) {
    again.attach(crashed);
    return is_before_or_after_rename(crashed);
  });
  const auto disk = disk_with_two_files();
  SmbShare share(*disk, true);
  const auto reader = share.open("/db", {}).value();
  sweep.attach(*disk);
  REQUIRE(rename_over(share, "/copy", "/db"));
  sweep.crash_now(*disk);
  CHECK_MESSAGE(sweep.failures() == 0, sweep.report());
  CHECK_MESSAGE(again.failures() == 0, again.report());
  CHECK(again.crashes() > 0);
  CHECK(root_files(*disk) == "db=new");
}

TEST_CASE("rename_over: any failing call on SMB leaves both names unchanged, or says otherwise") {
  const FaultSweep faults{.make_disk = [] { return disk_with_two_files()->clone(); },
                          .run = [](SimFileSystem& disk) -> Verdict {
                            disk.inject(refuse_to_replace(disk));
                            const Result<> renamed = rename_over(disk, "/copy", "/db");
                            if (!renamed && renamed.error().code == Code::kAborted) return "";
                            const std::string db = read_file(*disk.clone(), "/db").value_or("none");
                            return db == (renamed ? "new" : "old") ? "" : db;
                          },
                          .check = is_before_or_after_rename};
  const auto outcome = faults.sweep();
  CHECK(outcome.calls > 5);
  CHECK_MESSAGE(outcome.failures == 0, outcome.report);
}

TEST_CASE("rename_over: a file on SMB is replaced again while a backup reads the earlier ones") {
  const auto disk = disk_with_two_files();
  SmbShare share(*disk, true);
  std::vector<std::unique_ptr<File>> readers;
  for (const std::string text : {"second", "third", "fourth"}) {
    readers.push_back(share.open("/db", {}).value());
    REQUIRE(replace_file(share, "/db", text));
    CHECK(root_files(*disk) == "copy=new db=" + text);
  }
}

TEST_CASE("rename_over: a replacement continues after another process has undone its first step") {
  const auto disk = disk_with_two_files();
  SmbShare share(*disk, true);
  bool undone = false;
  const SimInjector smb = refuse_to_replace(*disk);
  disk->inject([&](const SimOp& op) {
    if (op.kind == OpKind::kRename && op.path == "/copy" && !std::exchange(undone, true))
      REQUIRE(recover_replacements(*disk, "/", ReplacedFiles::kKeep));
    return smb(op);
  });
  REQUIRE(rename_over(share, "/copy", "/db"));
  CHECK(undone);
  CHECK(root_files(*disk) == "db=new");
}

TEST_CASE("rename_over: the new file is kept if a failed rename has deleted the old one") {
  const auto disk = disk_with_two_files();
  SmbShare share(*disk, false);
  auto reader = share.open("/db", {}).value();
  const Result<> renamed = rename_over(share, "/copy", "/db");
  REQUIRE(!renamed);
  CHECK(renamed.error().code == Code::kAborted);
  CHECK(renamed.error().message.find("kept as /db.truss-replaced.1") != std::string::npos);
  reader.reset();
  CHECK(recovered_files(*disk) == "db=new");
}

TEST_CASE("rename_over: a directory is never moved aside") {
  const auto disk = disk_with_two_files();
  SmbShare share(*disk, true);
  REQUIRE(disk->make_dir("/dir"));
  CHECK(!rename_over(share, "/copy", "/dir"));
  CHECK(disk->list("/").value() == FileNames{"copy", "db", "dir"});
}

TEST_CASE("recover_replacements: the newest file returns, and other programs' files stay") {
  SimFileSystem disk;
  for (const std::string suffix : {"9", "10", "x"})
    REQUIRE(replace_file(disk, "/db.truss-replaced." + suffix, suffix));
  REQUIRE(recover_replacements(disk, "/", ReplacedFiles::kKeep));
  CHECK(root_files(disk) == "db=10 db.truss-replaced.9=9 db.truss-replaced.x=x");
  CHECK(recovered_files(disk) == "db=10 db.truss-replaced.x=x");
  CHECK(recover_replacements(disk, "/missing", ReplacedFiles::kRemove));
}

}  // namespace truss::testing
