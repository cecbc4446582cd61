#include "truss/waltool/revisions.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <filesystem>
#include <map>

#include "truss/bolt/bolt.h"
#include "truss/schema/key_value.h"
#include "truss/schema/revision.h"
#include "truss/test_support/artefacts.h"
#include "truss/test_support/temp_dir.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/operation.h"
#include "truss/waltool/repair.h"

using namespace truss;

namespace {

PosixFileSystem machine;

struct Written {
  std::string key;
  std::string value;
  bool deleted = false;
};

/// What the db has under each revision above `compacted`.
std::map<std::int64_t, std::vector<Written>> history_of(const std::string& db_path,
                                                        std::int64_t compacted) {
  std::map<std::int64_t, std::vector<Written>> out;
  const auto db = bolt::DB::open(machine, db_path, {.read_only = true}).value();
  auto tx = db->begin_read().value();
  auto cursor = tx.bucket("key").value().value().cursor();
  for (auto pair = cursor.first().value(); pair; pair = cursor.next().value()) {
    const auto at = schema::decode_revision(pair->key).value();
    const auto kv = schema::decode_key_value(pair->value).value();
    if (at.revision.main > compacted)
      out[at.revision.main].push_back({std::string(kv.key), std::string(kv.value), at.tombstone});
  }
  return out;
}

bool writes(const waltool::Operation& operation, const Written& change) {
  return std::ranges::any_of(operation.touches, [&](const waltool::Touch& touch) {
    if (!change.deleted)
      return touch.kind == waltool::OperationKind::kPut && touch.key == change.key &&
             touch.value == change.value;
    return touch.kind == waltool::OperationKind::kDeleteRange && touch.key <= change.key &&
           (touch.range_end.empty() ? touch.key == change.key : change.key < touch.range_end);
  });
}

/// The directory's log without the zeros behind it, which would be read again and again.
datadir::DataDir without_zeros(const test_support::TempDir& copy, const std::string& dir) {
  std::filesystem::copy(dir + "/member/wal", copy / "wal");
  const auto names = wal::list_segments(machine, copy / "wal").value();
  const std::string last = copy / ("wal/" + names.back().file_name());
  std::filesystem::resize_file(last,
                               std::min<std::uintmax_t>(std::filesystem::file_size(last), 1 << 20));
  return {.wal = copy / "wal", .snap = "", .db = dir + "/member/snap/db"};
}

}  // namespace

TEST_CASE("revisions: each of the db is led back to the entry that made it") {
  for (const std::string artefact : {"single/s1", "cluster3/c1", "cluster3/c3"}) {
    CAPTURE(artefact);
    const std::size_t slash = artefact.find('/');
    const std::string name = artefact.substr(0, slash);
    const std::string member = artefact.substr(slash + 1) + ".etcd";
    const auto& facts = test_support::manifest(name)["dirs"][member.c_str()]["db"];
    test_support::TempDir copy;
    const auto dir = without_zeros(copy, test_support::unpacked(name + ".tar.xz") + "/" + member);
    std::map<raft::Index, std::string> entries;
    REQUIRE(waltool::each_entry(machine, dir, [&](const waltool::LogEntry& entry) {
              entries[entry.index] = entry.data;
              return true;
            }).has_value());
    for (const auto& step : history_of(dir.db, facts["compact_revision"].GetInt64())) {
      const auto revision = step.first;
      const auto& changes = step.second;
      CAPTURE(revision);
      const auto index = waltool::index_of_revision(machine, dir, revision);
      REQUIRE_MESSAGE(index.has_value(), index.error().message);
      const auto operation =
          waltool::decode_operation(raft::EntryType::kNormal, entries.at(*index));
      for (const Written& change : changes)
        CHECK_MESSAGE(writes(operation, change), change.key, " by entry ", index->value(), ": ",
                      operation.text);
    }
  }
}

TEST_CASE("revisions: the effect of each entry is the one that the applier produces") {
  test_support::TempDir copy;
  const auto dir = without_zeros(copy, test_support::unpacked("cluster3.tar.xz") + "/c1.etcd");
  const auto effects = waltool::entry_effects(machine, dir).value();
  REQUIRE_FALSE(effects.empty());
  const auto evidence = waltool::Directory(machine, dir).read().value();
  REQUIRE(bolt::DB::open(machine, copy / "db", {.page_checksums = false}));
  std::int64_t before = 1;
  const auto compare = [&](raft::Index index, std::int64_t now) {
    if (effects.contains(index)) CHECK(effects.at(index).revision == (now > before ? now : 0));
    before = now;
  };
  const auto entries =
      waltool::entry_source(machine, evidence, {raft::Index(1), effects.rbegin()->first});
  CHECK(waltool::apply_entries(machine, copy / "db", entries, {}, compare));
}
