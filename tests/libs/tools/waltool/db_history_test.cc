#include <doctest/doctest.h>

#include <filesystem>

#include "../../../cmd/walctl/walctl.h"
#include "truss/bolt/bolt.h"
#include "truss/schema/buckets.h"
#include "truss/schema/history.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/temp_dir.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/judge.h"
#include "truss/waltool/value_check.h"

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

  /// Changes the record of `revision`, and returns its original key.
  std::string change(std::int64_t revision, const auto& edit) {
    const auto db = bolt::DB::open(files, temp / "m/member/snap/db", {}).value();
    auto tx = db->begin_write().value();
    auto keys = tx.bucket(schema::bucket_name(schema::BucketId::kKey)).value().value();
    const schema::RevisionKey at({revision, 0});
    auto kv = schema::decode_key_value(keys.get(at.view()).value().value()).value();
    std::string key(kv.key);
    edit(kv);
    REQUIRE(keys.put(at.view(), schema::encode_key_value(kv).view()));
    REQUIRE(tx.commit());
    return key;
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
    return waltool::Directory(files, dir).read(waltool::Depth::kDatabase).value();
  }

  test_support::TempDir temp;
  PosixFileSystem files;
};

}  // namespace

// Simulates a page write that never reached the disk and left a stale page in its place.
TEST_CASE("fsck: detects missing revisions in a database whose pages are all valid") {
  PlainPuts member;
  CHECK(member.examined().database.error.empty());
  CHECK(member.examined().examination.has_last_write);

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
    CHECK_FALSE(member.examined().examination.has_last_write);
    member.check_forecast();
    CHECK(member.examined().database.error.starts_with(
        "the database has applied entry 74 but does not contain the value that the entry wrote"));
  }
}

TEST_CASE("values: a record that differs from its put is reported with the names of both") {
  PlainPuts member;
  std::string other;
  const std::string changed = member.change(20, [](auto& kv) { kv.value = "changed"; });
  const std::string renamed =
      member.change(30, [&](auto& kv) { kv.key = other.assign(kv.key.size(), '?'); });
  const auto values = waltool::compare_values(member.files, member.examined()).value();
  REQUIRE(values.wrong.size() == 2);
  CHECK(values.wrong[0].revision == 20);
  CHECK(values.wrong[0].key == changed);
  CHECK(values.wrong[0].logged_key == changed);
  CHECK(values.wrong[1].revision == 30);
  CHECK(values.wrong[1].key == other);
  CHECK(values.wrong[1].logged_key == renamed);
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
