// Tests snapctl with running members, mounted volumes, other owners and non-snapshot files.
#include <doctest/doctest.h>

#include <map>
#include <sstream>

#include "../../libs/cli/shared_export.h"
#include "../../libs/tools/snaptool/small_db.h"
#include "commands.h"
#include "truss/common/claim.h"
#include "truss/common/random.h"
#include "truss/schema/revision.h"
#include "truss/test_support/temp_dir.h"
#include "truss/tool/exit_code.h"

using namespace truss;
using snaptool_test::posix;

namespace {

/// Records, for each directory, the path whose owner it was given.
struct NotedOwners final : tool::Names {
  Result<> exchange(const std::string&, const std::string&) override {
    return fail(Code::kUnimplemented, "exchange");
  }
  Result<> keep_owner(const std::string& like, const std::string& to) override {
    if (!allowed) return fail_errno("chown " + to, EPERM);
    given[to] = like;
    return {};
  }
  bool allowed = true;
  std::map<std::string, std::string> given;
};

struct Surroundings {
  using Words = std::vector<std::string>;

  Surroundings() { snaptool_test::write_db(db, snaptool_test::known_history()); }

  int type(FileSystem& fs, const Words& words) {
    std::ostringstream text;
    tool::Console console{text, text, false, true};
    const snapctl::Commands commands({fs, nfs, 1, {}, {}, &owners});
    const int code = tool::run_tool(commands.root(), words, console);
    said = text.str();
    return code;
  }
  int restore_with(Words words) {
    words.insert(words.begin(), {"restore", db, "--skip-hash-check"});
    return type(posix, words);
  }
  bool says(const std::string& part) const { return said.find(part) != std::string::npos; }
  std::vector<Words> readers() const {
    return {{"status", db}, {"hashkv", db},   {"verify", db, "--skip-hash-check"},
            {"get", db},    {"diff", db, db}, {"cut", db, dir / "cut"}};
  }

  test_support::TempDir dir;
  const std::string db = dir / "db";
  tool_test::SharedExport nfs{posix};
  NotedOwners owners;
  std::string said;
};

/// Rewrites the pages of the key bucket without changing its contents.
void rewrite_history(bolt::DB& db) {
  bolt::Tx tx = db.begin_write().value();
  bolt::Bucket keys = **tx.bucket("key");
  const schema::RevisionKey key({2, 0});
  REQUIRE(keys.put(key.view(), std::string(**keys.get(key.view()))));
  REQUIRE(tx.commit());
}

}  // namespace

TEST_CASE_FIXTURE(Surroundings, "reading a locked database suggests a copy, not a stop") {
  const auto member = bolt::DB::open(posix, db, {.no_sync = true}).value();
  for (const Words& words : readers()) {
    if (words[0] == "get") continue;  // It reads the last commit of a running member.
    CHECK(type(posix, words) == tool::kRefused);
    CHECK_MESSAGE(says(words[0] == "verify" ? "next: boltctl check" : "next: snapctl cut"), said);
  }
}

TEST_CASE_FIXTURE(Surroundings, "unlocked reads during commits are correct or fail") {
  const auto member = bolt::DB::open(posix, db, {.no_sync = true}).value();
  for (int i = 0; i < 8; ++i) rewrite_history(*member);  // until the file has stopped growing
  SeededRandom random(1);
  for (const Words& words : readers()) {
    nfs.meanwhile = [] {};
    REQUIRE_MESSAGE(type(nfs, words) == tool::kFine, said);
    const std::string calm = said;
    nfs.meanwhile = [&] {
      if (random.below(12) != 0) return;
      for (std::uint64_t n = 1 + random.below(4); n > 0; --n) rewrite_history(*member);
    };
    int refused = 0;
    for (int round = 0; round < 20; ++round) {
      REQUIRE(remove_all(posix, dir / "cut"));
      if (type(nfs, words) != tool::kFine) {
        ++refused;
        CHECK_MESSAGE(says("changed while it was being read"), said);
        CHECK(posix.list(dir.path())->size() == 1);
      } else if (words[0] == "cut") {
        CHECK(type(posix, {"verify", dir / "cut"}) == tool::kFine);
      } else {
        CHECK(said == calm);
      }
    }
    CHECK(refused > 0);
  }
}

TEST_CASE_FIXTURE(Surroundings, "other file types are identified, not sent to salvage") {
  const std::map<std::string, std::string> files = {
      {"\x1f\x8b\x08 packed", "gzip"}, {"", "is empty"}, {"Error: no leader\r\n", "is text"}};
  for (const auto& file : files) {
    snaptool_test::write_file(db, file.first);
    for (const Words& words : readers()) {
      CHECK(type(posix, words) != tool::kFine);
      CHECK_MESSAGE((says(file.second) && !says("salvage") && !says("damaged")), said);
    }
  }
}

TEST_CASE_FIXTURE(Surroundings, "status rejects a bolt file that is not an etcd database") {
  REQUIRE(bolt::DB::open(posix, dir / "other", {.no_sync = true, .page_checksums = false}));
  CHECK(type(posix, {"status", dir / "other"}) == tool::kRefused);
  CHECK_MESSAGE(says("not an etcd database"), said);
}

TEST_CASE_FIXTURE(Surroundings, "restore works on a file system without locks") {
  const Words restore = {"restore", db, "--skip-hash-check", "--data-dir", dir / "data"};
  REQUIRE_MESSAGE(type(nfs, restore) == tool::kFine, said);
  CHECK_MESSAGE(type(posix, {"verify", dir / "data"}) == tool::kFine, said);
}

TEST_CASE_FIXTURE(Surroundings, "restore stays on the volumes, and keeps their owners") {
  REQUIRE(make_dirs(posix, dir / "data/lost+found"));
  REQUIRE(make_dirs(posix, dir / "log/lost+found"));
  REQUIRE_MESSAGE(restore_with({"--data-dir", dir / "data", "--wal-dir", dir / "log"}) == 0, said);
  CHECK(*posix.list(dir / "data") == Words{"lost+found", "member"});
  CHECK(*posix.list(dir / "log") == Words{"0000000000000000-0000000000000000.wal", "lost+found"});
  CHECK(owners.given == decltype(owners.given){{dir / "data/member.restoring", dir / "data"},
                                               {dir / "data/member.restoring/snap", dir / "data"},
                                               {dir / "log/wal.restoring", dir / "log"}});
  CHECK(restore_with({"--data-dir", dir / "data"}) == tool::kRefused);
  CHECK(says("--data-dir " + dir / "data/new"));
}

TEST_CASE_FIXTURE(Surroundings, "restore and cut keep another run's partial output") {
  const std::string half_db = dir / "data.restoring/member/db", half_cut = dir / "cut.part";
  {
    const Claim restoring = claim_new_directory(posix, dir / "data.restoring").value();
    const Claim cutting = claim_file(posix, half_cut).value();
    REQUIRE(make_dirs(posix, parent_path(half_db)));
    for (const auto& path : {half_db, half_cut}) snaptool_test::write_file(path, "half");
    CHECK(restore_with({"--data-dir", dir / "data"}) == tool::kRefused);
    CHECK_MESSAGE(says("another process is creating this path"), said);
    CHECK(type(posix, {"cut", db, dir / "cut"}) == tool::kRefused);
    for (const auto& path : {half_db, half_cut}) CHECK(read_file(posix, path).value() == "half");
  }
  CHECK_MESSAGE(restore_with({"--data-dir", dir / "data"}) == 0, said);
  CHECK(*posix.list(dir / "data/member") == Words{"snap", "wal"});
  CHECK_MESSAGE(type(posix, {"cut", db, dir / "cut"}) == 0, said);
}

TEST_CASE_FIXTURE(Surroundings, "restore sets the directory owner, or suggests chown") {
  REQUIRE(restore_with({"--data-dir", dir / "a/b"}) == 0);
  CHECK(owners.given.at(dir / "a") == dir.path());
  CHECK(owners.given.size() == 5);
  owners.allowed = false;
  REQUIRE(make_dirs(posix, dir / "theirs"));
  CHECK(restore_with({"--data-dir", dir / "theirs"}) == 0);
  CHECK(says("next: sudo chown -R"));
}
