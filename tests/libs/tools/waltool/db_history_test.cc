#include <doctest/doctest.h>

#include <filesystem>

#include "tools.h"
#include "truss/schema/history.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"
#include "truss/waltool/judge.h"
#include "truss/waltool/value_check.h"

using namespace truss;
using namespace truss::walctl_test;

namespace {

/// A data directory written by etcd, whose revisions end with three plain puts, 69 to 71.
struct PlainPuts {
  PlainPuts() {
    std::filesystem::copy(test_support::unpacked("segments2.tar.xz") + "/seg.etcd", temp / "m",
                          std::filesystem::copy_options::recursive);
  }

  void lose(std::initializer_list<std::int64_t> revisions) {
    change_db(files, db, [&](bolt::Tx& tx) {
      for (const std::int64_t revision : revisions)
        REQUIRE(tx.bucket("key").value()->remove(schema::RevisionKey({revision, 0}).view()));
    });
  }

  /// Changes the record of `revision`, and returns its original key.
  std::string change(std::int64_t revision, const auto& edit) {
    std::string key;
    change_db(files, db, [&](bolt::Tx& tx) {
      const schema::RevisionKey at({revision, 0});
      auto kv = schema::decode_key_value(tx.bucket("key").value()->get(at.view())->value()).value();
      key = kv.key;
      edit(kv);
      put(tx, "key", at.view(), schema::encode_key_value(kv).view());
    });
    return key;
  }

  /// Marks the missing revisions as compacted, as salvage does.
  void mark_missing() {
    change_db(files, db, [](bolt::Tx& tx) {
      REQUIRE(schema::mark_missing_compacted(tx, schema::missing_history(tx).value()));
    });
  }

  Output walctl(const std::string& command) {
    tool::PosixNames names;
    SystemClock clock;
    return run_on(files, names, clock, "walctl " + command + " " + temp / "m");
  }

  void check_forecast() {
    const Output report = walctl("fsck");
    CAPTURE(report.out);
    CHECK(report.says("A Truss member starts: it does not notice the missing"));
    CHECK_FALSE(report.says("etcd cannot start"));
  }

  waltool::Evidence examined() {
    const auto dir = waltool::locate(files, temp / "m").value();
    return waltool::Directory(files, dir).read(waltool::Depth::kDatabase).value();
  }

  test_support::TempDir temp;
  PosixFileSystem files;
  const std::string db = temp / "m/member/snap/db";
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
  const Output report = member.walctl("fsck");
  CAPTURE(report.out);
  CHECK(report.says("\nUNKNOWN"));
  CHECK(report.says("already lacks stay missing"));
  CHECK(report.says("next: boltctl salvage"));
  CHECK(member.walctl("repair").code != 0);
  CHECK(member.files.stat(segment));
}
