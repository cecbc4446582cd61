#include <doctest/doctest.h>

#include <filesystem>

#include "../../../cmd/walctl/walctl.h"
#include "truss/bolt/bolt.h"
#include "truss/schema/buckets.h"
#include "truss/schema/history.h"
#include "truss/schema/revision.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/temp_dir.h"
#include "truss/waltool/judge.h"

using namespace truss;

namespace {

/// A data directory written by etcd, whose revisions end with three plain puts, 69 to 71.
struct PlainPuts {
  PlainPuts() {
    std::filesystem::copy(test_support::unpacked("segments2.tar.xz") + "/seg.etcd", temp / "m",
                          std::filesystem::copy_options::recursive);
  }

  void lose(std::initializer_list<std::int64_t> revisions) {
    const auto db = bolt::DB::open(files, temp / "m/member/snap/db", {}).value();
    auto tx = db->begin_write().value();
    auto keys = tx.bucket(schema::bucket_name(schema::BucketId::kKey)).value().value();
    for (const std::int64_t revision : revisions)
      REQUIRE(keys.remove(schema::RevisionKey({revision, 0}).view()));
    REQUIRE(tx.commit());
  }

  /// Marks the missing revisions as compacted, as salvage does.
  void mark_missing() {
    const auto db = bolt::DB::open(files, temp / "m/member/snap/db", {}).value();
    auto tx = db->begin_write().value();
    REQUIRE(schema::mark_missing_compacted(tx, schema::missing_history(tx).value()));
    REQUIRE(tx.commit());
  }

  void check_forecast() {
    const std::string report = walctl_test::run({"fsck", temp / "m"}).out;
    CAPTURE(report);
    CHECK(report.find("A Truss member starts: it does not notice the missing") !=
          std::string::npos);
    CHECK(report.find("etcd cannot start") == std::string::npos);
  }

  waltool::Evidence examined() {
    const auto dir = waltool::locate(files, temp / "m").value();
    waltool::Evidence out = waltool::gather(files, dir).value();
    REQUIRE(waltool::examine_db(files, dir, out));
    return out;
  }

  test_support::TempDir temp;
  PosixFileSystem files;
};

}  // namespace

// Simulates a page write that never reached the disk and left a stale page in its place.
TEST_CASE("fsck: detects missing revisions in a database whose pages are all valid") {
  PlainPuts member;
  CHECK(member.examined().database.error.empty());

  SUBCASE("in the middle") {
    member.lose({20, 21, 22});
    const auto evidence = member.examined();
    CHECK(evidence.database.error.starts_with("revisions 20 to 22 are missing"));
    CHECK(waltool::judge(evidence).verdict == waltool::Verdict::kSafeTrim);
    member.check_forecast();
    member.mark_missing();
    CHECK(member.examined().database.error.empty());
  }
  SUBCASE("at the end, where only the WAL reveals the gap") {
    member.lose({70, 71});
    member.check_forecast();
    CHECK(member.examined().database.error.starts_with(
        "the database has applied entry 74 but does not contain the value that the entry wrote"));
  }
}

TEST_CASE("fsck: does not promise a repair that would leave revisions missing") {
  PlainPuts member;
  member.lose({20, 21, 22});
  const std::string segment = member.temp / "m/member/wal/0000000000000000-0000000000000000.wal";
  REQUIRE(member.files.open(segment, {.write = true}).value()->pwrite("corrupt", 30 << 20));
  const std::string report = walctl_test::run({"fsck", member.temp / "m"}).out;
  CAPTURE(report);
  CHECK(report.find("\nUNKNOWN") != std::string::npos);
  CHECK(report.find("already lacks stay missing") != std::string::npos);
  CHECK(report.find("next: boltctl salvage") != std::string::npos);
  CHECK(walctl_test::run({"repair", member.temp / "m"}).code != 0);
  CHECK(member.files.stat(segment));
}
