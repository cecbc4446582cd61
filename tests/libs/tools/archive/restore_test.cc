#include <doctest/doctest.h>

#include <thread>
#include <vector>

#include "format/crypto.h"
#include "small_archive.h"
#include "truss/archive/drill.h"
#include "truss/common/random.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/schema/meta.h"
#include "truss/snaptool/records.h"
#include "truss/test_support/contents.h"
#include "truss/test_support/source_dir.h"

namespace truss::archive_test {
namespace {

/// Revisions 2 to 4, one in each segment.
void three_segments(SmallArchive& small) {
  for (const char* value : {"1", "2", "3"}) {
    small.put("a", value);
    small.close_segment();
  }
}

TEST_CASE("every revision and every second of a random history can be restored") {
  SeededRandom random(1);
  SmallArchive small;
  std::map<std::string, std::string> model;
  std::vector<std::string> states(2);
  for (int i = 0; i < 60; ++i) {
    const std::string name = std::to_string(random.below(9));
    if (random.below(3) == 0 && model.erase(name) > 0) {
      small.remove(name);
    } else {
      small.put(name, model[name] = std::to_string(i) + std::string(random.below(6000), 'v'));
    }
    states.emplace_back();
    for (const auto& pair : model) states.back() += pair.first + "=" + pair.second + " ";
    if (i % 20 == 7) small.take_base_backup();
    if (i % 5 == 4) small.close_segment();
  }
  for (std::size_t at = 1; at < states.size(); ++at) {
    const int revision = static_cast<int>(at);
    CHECK(small.keys_at({.revision = revision}) == states[at]);
    CHECK(small.keys_at({second(10 * revision + revision % 10)}) == states[at]);
  }
  CHECK(small.keys_at() == states.back());
  CHECK(fails(small.keys_at({.revision = 62}), Code::kOutOfRange,
              "the nearest earlier restorable state is revision 61"));
  CHECK(fails(small.keys_at({second(9)}), Code::kOutOfRange,
              "the nearest later restorable state is revision 1"));
}

TEST_CASE("a base with several batches of blocks restores to a tree of three levels") {
  SmallArchive small;
  std::string expected;
  for (int i = 1000; i < 2000; ++i) {
    const std::string value = std::string(12000, 'v') + std::to_string(i);
    small.put(std::to_string(i), value);
    expected += std::to_string(i) + "=" + value + " ";
    if (i == 1800) small.take_base_backup();
    if (i % 500 == 499) small.close_segment();
  }
  CHECK((small.keys_at() == expected));
}

TEST_CASE(
    "a truncation or a flipped bit anywhere in an object fails the restore and names the object") {
  SmallArchive small(key_pair_of(std::string(kKeyBytes, 'k')));
  three_segments(small);
  for (const ObjectId& id :
       {ObjectId{1, 1, ObjectKind::kBaseBackup}, ObjectId{1, 2}, ObjectId{1, 3}}) {
    const std::string intact = test_support::contents(small.path(id));
    std::vector<std::string> variants = {intact + "x"};
    for (std::size_t at = 0; at < intact.size(); ++at) {
      variants.push_back(intact.substr(0, at));
      variants.emplace_back(intact)[at] ^= static_cast<char>(1 << (at % 7));
    }
    for (const std::string& bytes : variants) {
      overwrite(small.path(id), bytes);
      REQUIRE(fails(small.keys_at(), Code::kCorruption, id.name()));
    }
    CHECK(verify(*small.store, small.open().catalog).value().problems.size() == 1);
    if (id.number > 1) CHECK(small.keys_at({.revision = 2}) == "a=1 ");
    overwrite(small.path(id), intact);
  }
  CHECK(small.keys_at() == "a=3 ");
}

TEST_CASE("a segment that is missing, misplaced or of another writer is named") {
  SmallArchive small, other;
  SegmentWriter rival = small.writer;
  three_segments(small);
  three_segments(other);
  const std::string middle = small.path({1, 2});
  SUBCASE("missing") { REQUIRE(small.files.remove(middle)); }
  SUBCASE("misplaced") { overwrite(middle, test_support::contents(small.path({1, 1}))); }
  SUBCASE("of another archive") { overwrite(middle, test_support::contents(other.path({1, 2}))); }
  SUBCASE("of a second archiver") {
    REQUIRE(rival.add({.revision = 2}, {}));
    REQUIRE(rival.close());
    REQUIRE(rival.add({.revision = 3}, {}));
    overwrite(middle, rival.close().value());
  }
  CHECK(fails(small.keys_at(), Code::kCorruption, middle));
  CHECK(fails(small.keys_at({.revision = 4}), Code::kCorruption, middle));
  CHECK(has(verify(*small.store, small.open().catalog).value().problems.at(0).what, middle));
}

TEST_CASE("a corrupt base is skipped with a warning, and pruning keeps the base before it") {
  SmallArchive small;
  three_segments(small);
  small.take_base_backup();
  three_segments(small);
  const std::string base_backup = small.path({1, 4, ObjectKind::kBaseBackup});
  overwrite(base_backup, test_support::contents(base_backup) + "x");
  CHECK(fails(small.prune_before(1000), Code::kCorruption, base_backup));
  CHECK(small.keys_at() == "a=3 ");
  CHECK(has(small.warnings, base_backup));
}

TEST_CASE("pruning keeps all from the horizon on, also when it is stopped halfway") {
  SmallArchive small;
  for (int i = 0; i < 2; ++i) {
    three_segments(small);
    small.take_base_backup();  // at seconds 40 and 70
  }
  three_segments(small);
  CHECK(small.prune_before(39) == 0U);
  CHECK(small.prune_before(69, 1, [left = 2]() mutable { return left-- <= 0; }) == 2U);
  CHECK(small.open().catalog.problems.empty());
  CHECK(small.keys_at({second(69)}) == "a=2 ");
  CHECK(small.prune_before(100000, 2) == 2U);  // Only the rest of the interrupted run is deleted.
  CHECK(small.prune_before(100000) == 4U);
  CHECK(small.keys_at() == "a=3 ");
}

TEST_CASE("a time between two timelines is an error") {
  SmallArchive small;
  three_segments(small);
  small.put("a", "never stored");
  small.begin_timeline();
  three_segments(small);
  CHECK(fails(small.keys_at(), Code::kFailedPrecondition, "timeline-000002 has no base"));
  CHECK(fails(small.keys_at(), Code::kFailedPrecondition, "pass --timeline 1"));
  CHECK(small.keys_at({.timeline = 1}) == "a=3 ");
  small.take_base_backup();
  small.close_segment();
  CHECK(fails(small.keys_at({second(50)}), Code::kOutOfRange,
              "the nearest earlier restorable state is revision 4"));
  // The first timeline is over, but at the horizon it was all that could be restored.
  CHECK(small.prune_before(60) == 0U);
}

TEST_CASE("a time at which the archiver did not observe the cluster is an error") {
  SmallArchive small;
  three_segments(small);
  small.writer.note(Tag::kUnobserved, second(45).time_since_epoch().count());
  three_segments(small);
  CHECK(small.dry_run({second(44)}) == 4);
  CHECK(fails(small.dry_run({second(47)}), Code::kOutOfRange, "--rev 4"));
  CHECK(small.dry_run({second(51)}) == 5);
  CHECK(small.warnings.empty());
}

TEST_CASE("a state after a change of authentication needs a new base or a flag") {
  SmallArchive small;
  three_segments(small);
  small.writer.header().access = "enabled";
  SUBCASE("with later keys") {
    three_segments(small);
    for (const Point& point : {Point{}, Point{.revision = 5}, Point{second(51)}})
      CHECK(fails(small.dry_run(point), Code::kFailedPrecondition, "is --rev 4"));
    CHECK(small.keys_at() == "a=3 ");  // Reading keys starts no server.
    SystemProcess process;
    testing::MemoryLogger log;
    CHECK(
        fails(drill(small.open(), process, log, "/bin/false"), Code::kDataLoss, "authentication"));
  }
  SUBCASE("without later keys") { small.close_segment(); }
  CHECK(fails(small.dry_run(), Code::kFailedPrecondition, "--allow-outdated-auth"));
  CHECK(small.dry_run({}, true));
  CHECK(small.dry_run({.revision = 4}) == 4);
  CHECK(small.dry_run({second(44)}) == 4);

  const std::string base_backup =
      small.path({1, small.writer.header().id.number, ObjectKind::kBaseBackup});
  small.take_base_backup();
  three_segments(small);
  CHECK(small.dry_run());
  // The previous base is no substitute for a corrupt one.
  overwrite(base_backup, test_support::contents(base_backup) + "x");
  CHECK(fails(small.dry_run(), Code::kFailedPrecondition, "--allow-outdated-auth"));
}

TEST_CASE("the next read of the authentication settings decides about unconfirmed revisions") {
  SmallArchive small;
  small.writer.header().access = "settings+random";
  small.close_segment();
  small.take_base_backup();
  small.put("confirmed", "1");
  small.writer.header().access_revision = 2;
  small.put("unconfirmed", "1");
  small.close_segment(false);
  CHECK(small.dry_run() == 3);
  bool changed = false;
  SUBCASE("the same settings") {
    small.close_segment();
    small.writer.header().access = "a later change";
  }
  SUBCASE("other settings") {
    small.close_segment(false);
    small.writer.header().access = "enabled";
    changed = true;
  }
  SUBCASE("a new timeline") {
    SUBCASE("with the same settings") {}
    SUBCASE("with other settings") { changed = true; }
    small.begin_timeline();
    small.writer.header().access = changed ? "enabled" : "settings+other random";
  }
  small.close_segment();
  const Point point{.revision = 3, .timeline = 1};
  CHECK(fails(small.dry_run(point), Code::kFailedPrecondition, "is --rev 2") == changed);
  CHECK(small.dry_run(point, changed) == 3);
  CHECK(small.dry_run({.revision = 2, .timeline = 1}) == 2);
}

TEST_CASE("an older archive needs the flag between the two polls around a change") {
  SmallArchive small;
  const auto poll = [&](const std::string& access) {
    small.writer.note(Tag::kMembers, ByteView("default=http://localhost:2380"));
    small.writer.header().access = access;
  };
  const auto put = [&] {
    small.put("a", "1");
    small.close_segment(false);
  };
  put();
  put();
  poll("");
  for (int i = 0; i < 20; ++i) put();
  CHECK(small.dry_run() == 23);
  poll("enabled");
  put();
  for (const std::int64_t revision : {2, 3})
    CHECK(small.dry_run({.revision = revision}) == revision);
  for (const Point& point :
       {Point{.revision = 4}, Point{.revision = 23}, Point{second(41)}, Point{}}) {
    CHECK(fails(small.dry_run(point), Code::kFailedPrecondition, "is --rev 3"));
    CHECK(small.dry_run(point, true));
  }
  SUBCASE("the next base shows that authentication was enabled") { small.auth_enabled = true; }
  SUBCASE("the next base shows that it was still disabled") {}
  small.take_base_backup();
  put();
  overwrite(small.path({1, 10}), "corrupt");
  CHECK(small.dry_run({.revision = 2}) == 2);
  CHECK(small.dry_run({.revision = 4}).has_value() == !small.auth_enabled);
}

TEST_CASE("a change of authentication just before a base is in that base") {
  SmallArchive small;
  three_segments(small);
  small.auth_revision = 2;
  small.take_base_backup();
  for (const std::uint64_t revision : {2U, 3U}) {
    small.writer.header().access = short_digest({}, auth_status_text(false, revision));
    three_segments(small);
    CHECK(small.dry_run().has_value() == (revision == 2));
  }
}

TEST_CASE("a base that was rewound across a change of authentication serves only later states") {
  SmallArchive small;
  three_segments(small);
  small.begin_timeline();
  small.writer.header().access_since = 6;
  small.take_base_backup();
  three_segments(small);
  CHECK(fails(small.dry_run({.revision = 5}), Code::kFailedPrecondition, "is --rev 6"));
  CHECK(small.dry_run({.revision = 6}) == 6);
}

TEST_CASE("a live key has its lease, whatever the listings say") {
  SmallArchive small;
  for (const int id : {1, 2, 3})
    small.writer.note(Tag::kLease, schema::encode_lease({id, 100 + id}));
  small.put("listed as gone before its deletion came", "", 1);
  small.put("let go", "", 2);
  small.put("let go", "");
  small.put("never asked about", "", 4);
  for (const int id : {1, 2}) small.writer.note(Tag::kLeaseGone, id);
  small.close_segment();
  auto db = open_db(small.open(), {}).value();
  const std::vector<schema::LeaseRecord> expected = {{1, 101}, {3, 103}, {4, 60}};
  CHECK((schema::read_leases(db.tx()).value() == expected));
  CHECK(has(small.warnings, "60 seconds"));
}

TEST_CASE("a database of selected keys has only those keys, and the revision of the state") {
  SmallArchive small;
  for (const char* key : {"a", "b", "c", "d"}) small.put(key, "1");
  small.close_segment();
  small.take_base_backup();
  small.put("b", "2");
  small.remove("c");
  small.put("e", "1");
  small.close_segment();
  const snaptool::KeySet selected(snaptool::KeyRange{"b", "e"});
  CHECK(small.keys_at({}, selected) == "b=2 d=1 ");
  CHECK(small.keys_at({.revision = 6}, selected) == "b=2 c=1 d=1 ");
  auto db = open_db(small.open(), {}, snaptool::single_key("absent")).value();
  CHECK(snaptool::read_revisions(db.tx()).value().current == 8);
  CHECK(small.warnings.empty());
}

TEST_CASE("a base backup whose records are out of order is corrupt, even if none is selected") {
  SmallArchive small;
  three_segments(small);
  const ObjectHeader header = small.open().catalog.spans.at(0).base_backup;
  std::string records, buffer;
  add_record(records, Tag::kBucket, "key");
  for (const std::int64_t revision : {1, 0}) {
    add_record(records, Tag::kKey, schema::RevisionKey({revision, 0}).view());
    add_record(records, Tag::kValue, canonical({.key = "b"}, buffer));
  }
  ObjectEncoder encoder;
  std::string bytes = encoder.begin(header, {}).value();
  bytes += encoder.block(BlockCompressor().compress(records).value());
  overwrite(small.path(header.id), bytes + encoder.end());
  CHECK(fails(small.keys_at({}, snaptool::single_key("a")), Code::kCorruption, "out of order"));
}

TEST_CASE("a restore counts the live keys of a base backup with deleted and re-created keys") {
  SmallArchive small;
  for (int i = 0; i < 100; ++i) small.put(std::to_string(i), "1");
  for (int i = 0; i < 50; ++i) {
    small.remove(std::to_string(i));
    if (i % 10 == 0) small.put(std::to_string(i), "2");
  }
  small.close_segment();
  small.take_base_backup();
  small.put("new", "1");
  small.close_segment();
  SystemProcess process;
  testing::MemoryLogger log;
  const RestoreOptions options{.members = {{"", small.directory / "data"}}, .dry_run = true};
  CHECK(restore(small.open(), process, log, options).value().moment.keys == 56);
}

TEST_CASE("members get the same cluster ID only if they are restored to the same state") {
  SmallArchive small;
  three_segments(small);
  SystemProcess process;
  testing::MemoryLogger log;
  const auto cluster_at = [&](std::int64_t revision) {
    const RestoreOptions options{.point = {.revision = revision},
                                 .members = {{"", small.directory / "data"}},
                                 .dry_run = true};
    return restore(small.open(), process, log, options).value().members.at(0).plan.cluster.value();
  };
  const std::uint64_t first = cluster_at(4);
  three_segments(small);
  CHECK(cluster_at(4) == first);
  CHECK(cluster_at(0) != first);
  CHECK_FALSE(exists(small.files, small.directory / "data"));
}

TEST_CASE("a drill fails without a hash, without a member, and with a wrong hash") {
  SmallArchive small;
  three_segments(small);
  SystemProcess process;
  testing::MemoryLogger log;
  const auto drill_with = [&](const std::string& program) {
    Archive from = small.open();
    from.host.wait = [](Duration) { std::this_thread::sleep_for(std::chrono::milliseconds(10)); };
    return drill(from, process, log, program);
  };
  CHECK(fails(drill_with("/bin/false"), Code::kDataLoss, "no HashKV"));
  small.writer.note(Tag::kHash, encode_cluster_hash({4, 0, 12345}));
  small.close_segment();
  CHECK(fails(drill_with("/bin/false"), Code::kDataLoss, "failed to serve"));
  CHECK(fails(drill_with(test_support::program_dir() + "/member"), Code::kDataLoss,
              "had HashKV 12345"));
  CHECK(small.files.list(small.directory.path()).value().size() == 1);
}

}  // namespace
}  // namespace truss::archive_test
