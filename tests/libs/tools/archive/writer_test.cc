#include <doctest/doctest.h>

#include "format/crypto.h"
#include "small_archive.h"
#include "truss/archive/drill.h"
#include "truss/common/testing/memory_logger.h"
#include "write/appender.h"
#include "write/base_backup_uploader.h"
#include "write/lineage.h"

namespace truss::archive_test {
namespace {

Key test_key() { return key_pair_of(std::string(kKeyBytes, 'k')); }

/// The part of an archiver that stores segments, starting at the end of an archive.
struct TestWriter {
  TestWriter(SmallArchive& small, const std::string& name)
      : host{small.files, clock, [this](Duration time) { clock.elapsed += time; }, {}, ""},
        context(host, *small.store, options, monitor) {
    options.name = name;
    options.stop = [] { return false; };
    options.log = [this](bool, const std::string& message) { log += message + "\n"; };
    const ObjectHeader end = small.open().catalog.last_segment.value();
    appender.reset(ResumePoint{end, check_object(*small.store, end.id).value()});
  }
  Result<> append(WriterState state = WriterState::kActive) {
    return appender.append_marker(appender.last_segment()->header.id.number + 1, state, "");
  }

  FakeClock clock;
  Host host;
  ArchiverOptions options;
  Monitor monitor{clock, options.every, options.base_backup_every};
  Context context;
  Pruner pruner{context};
  Appender appender{context, pruner};
  std::string log;
};

TEST_CASE("only one of two writers extends the archive") {
  SmallArchive small;
  small.close_segment();
  TestWriter first(small, "first"), second(small, "second");
  REQUIRE(first.append());
  SUBCASE("the other cannot continue the timeline") {
    CHECK(fails(second.append(), Code::kAlreadyExists));
  }
  SUBCASE("the other cannot close the timeline") {
    CHECK(fails(second.append(WriterState::kClosed), Code::kAlreadyExists));
  }
  SUBCASE("the other stays fenced after pruning has freed its next name") {
    REQUIRE(first.append());
    for (const std::uint64_t number : {1U, 2U})
      REQUIRE(small.store->remove(ObjectId{1, number}.name()));
    CHECK(fails(second.append(), Code::kAlreadyExists));
  }
  CHECK_FALSE(second.appender.is_writer());
  CHECK(first.append());
}

TEST_CASE("a writer takes over from one that froze while it held the file lock") {
  SmallArchive small;
  small.close_segment();
  const auto frozen = small.store->create(ObjectId{1, 2}.name()).value();
  TestWriter writer(small, "second");
  REQUIRE(writer.append());
  CHECK_FALSE(frozen->commit());
  CHECK(read_header(*small.store, {1, 2}).value().writer == "second");
}

TEST_CASE("a writer stops when the destination holds another archive") {
  SmallArchive small, other;
  small.close_segment();
  other.close_segment();
  TestWriter writer(small, "first");
  REQUIRE(small.files.rename(other.path({1, 1}), small.path({1, 1})));
  CHECK(fails(writer.append(), Code::kAlreadyExists));
  CHECK(has(writer.log, "the destination has changed"));
  CHECK_FALSE(exists(small.files, small.path({1, 2})));
}

TEST_CASE("a cluster is recognized by its history, not by its ID") {
  for (const Key& key : {Key{}, test_key()}) {
    SmallArchive small(key), cluster;
    for (SmallArchive* each : {&small, &cluster}) each->put("shared", "1");
    small.put("name", "production");
    small.close_segment();
    small.take_base_backup();
    for (int i = 0; i < 40; ++i) small.put("counter", std::to_string(i));
    small.close_segment();
    const Catalog catalog = small.open().catalog;
    const ObjectHeader& end = *catalog.last_segment;
    const auto verdict = [&](bool diverged, bool known = false,
                             std::optional<RestoreMarker> marker = {}) {
      const auto db = cluster.database();
      return check_lineage(
                 catalog, end,
                 {*db, end.cluster_id, cluster.writer.header().revision, marker, diverged, known})
          .value();
    };
    cluster.put("name", "staging");
    CHECK(has(verdict(true), key.id().empty() ? "does not contain" : "encrypted"));
    CHECK(has(verdict(false), "contradict"));
    CHECK_FALSE(verdict(true, true).empty());  // A rebuilt cluster repeats its first write.
    CHECK(verdict(true, false, RestoreMarker{end.timeline_uid, end.steady_time}).empty());
    CHECK_FALSE(verdict(true, false, RestoreMarker{"another", end.steady_time}).empty());
    CHECK_FALSE(verdict(true, false,
                        RestoreMarker{end.timeline_uid, end.steady_time - std::chrono::hours(2)})
                    .empty());

    SmallArchive restored, empty;
    restored.put("shared", "1");
    restored.put("name", "production");
    restored.put("after the restore", "1");
    // A restore in place can change the cluster ID. Equal sizes do not identify a restored cluster.
    for (const std::uint64_t id : {end.cluster_id, end.cluster_id + 1}) {
      const auto reason = check_lineage(catalog, end, {*restored.database(), id, 4, {}, true});
      CHECK(reason.value().empty() == key.id().empty());
    }
    CHECK(check_lineage(catalog, end, {*empty.database(), end.cluster_id, 1, {}, true, true}) ==
          "it is empty");
  }
}

TEST_CASE("a cluster that cannot be compared with the archive is rejected") {
  SmallArchive small, other;
  small.put("a", "1");
  small.close_segment();
  other.put("z", "1");
  Catalog catalog = small.open().catalog;
  ObjectHeader& end = *catalog.last_segment;
  // As release 0.3 wrote them.
  end.fingerprint = catalog.spans.back().base_backup.fingerprint = "";
  CHECK(
      has(check_lineage(catalog, end, {*other.database(), end.cluster_id, 9}).value(), "none of"));
  CHECK(check_lineage(catalog, end, {*small.database(), end.cluster_id, 9}) == "");
}

TEST_CASE("an emptied cluster that repeats an archived state is rejected") {
  SmallArchive small;
  small.put("boot", "1");
  small.close_segment();
  const Catalog catalog = small.open().catalog;
  const auto db = small.database();
  Candidate candidate{.db = *db, .revision = 2, .diverged = true, .at_known_endpoints = true};
  CHECK(check_lineage(catalog, *catalog.last_segment, candidate) == "");
  candidate.may_be_rebuilt = true;
  CHECK(has(check_lineage(catalog, *catalog.last_segment, candidate).value(), "was empty"));
}

TEST_CASE("a restored cluster in another place is a copy if the original has new writes") {
  SmallArchive small;
  small.put("a", "1");
  small.close_segment();
  const Catalog catalog = small.open().catalog;
  const ObjectHeader& end = *catalog.last_segment;
  const auto verdict = [&](std::int64_t restored_at, bool in_place) {
    const RestoreMarker marker{end.timeline_uid, end.steady_time, restored_at};
    return check_lineage(catalog, end,
                         {*small.database(),
                          end.cluster_id + 1,
                          2,
                          decode_restore_marker(encode_restore_marker(marker)),
                          true,
                          in_place,
                          {},
                          "elsewhere"})
        .value();
  };
  CHECK(has(verdict(1, false), "restored copy"));
  CHECK(verdict(1, true).empty());
  CHECK(verdict(2, false).empty());
}

TEST_CASE("a cluster in another place is a copy if the original outlived its archiver") {
  SmallArchive small;
  small.put("a", "1");
  small.close_segment();
  const Catalog catalog = small.open().catalog;
  ObjectHeader end = *catalog.last_segment;
  const auto db = small.database();
  Candidate candidate{.db = *db, .revision = 2, .diverged = true, .site = "elsewhere"};
  SUBCASE("restored from the archive") {
    candidate.marker = {end.timeline_uid, end.steady_time, 2};
  }
  SUBCASE("restored from a snapshot, or rebuilt") {}
  CHECK(check_lineage(catalog, end, candidate) == "");
  end.writer_state = WriterState::kReleased;
  CHECK(has(check_lineage(catalog, end, candidate).value(), "still running"));
  candidate.site = end.site;
  CHECK(check_lineage(catalog, end, candidate) == "");
}

TEST_CASE("a shared key name identifies a cluster only in its old place") {
  SmallArchive small, other;
  for (const char* name : {"a", "b", "c"}) small.put(name, "1");
  small.close_segment();
  for (const char* name : {"a", "b", "c", "a", "b", "c"}) other.put(name, "2");
  Catalog catalog = small.open().catalog;
  ObjectHeader& end = *catalog.last_segment;
  // Only the sampled keys remain as evidence, as after a compaction.
  Fingerprint keys{decode_fingerprint(end.fingerprint).value().oldest_keys};
  end.fingerprint = encode_fingerprint(keys);
  const auto db = other.database();
  Candidate candidate{.db = *db, .revision = 7};
  CHECK(check_lineage(catalog, end, candidate) == "");
  candidate.site = "elsewhere";
  CHECK(has(check_lineage(catalog, end, candidate).value(), "none of"));
}

TEST_CASE("withdrawn revisions cannot be restored, and the backup before them is kept") {
  SmallArchive small;
  small.put("a", "1");
  small.put("a", "2");
  small.close_segment();
  small.take_base_backup();
  small.put("a", "3");
  small.close_segment();
  REQUIRE(TestWriter(small, "first").appender.withdraw(2));
  for (const Point& point : {Point{}, Point{.revision = 4}, Point{.time = second(42)}})
    CHECK(fails(small.keys_at(point), Code::kDataLoss, "has withdrawn the revisions after 2"));
  SystemProcess process;
  testing::MemoryLogger log;
  CHECK(fails(drill(small.open(), process, log, "/bin/false"), Code::kDataLoss, "has withdrawn"));
  const ObjectHeader end = small.writer.last();
  small.begin_timeline();
  succeed(small.writer.header(), end, false);
  small.take_base_backup();
  small.close_segment();
  REQUIRE(small.prune_before(1000));
  CHECK(small.keys_at({.revision = 2}) == "a=1 ");
  CHECK(small.keys_at() == "a=3 ");
  CHECK(has(small.warnings, "has withdrawn"));
}

TEST_CASE("a successful withdrawal is stored before it is logged") {
  SmallArchive small;
  small.put("a", "1");
  small.put("a", "2");
  small.close_segment();
  TestWriter writer(small, "first");
  std::vector<std::size_t> stored_withdrawals;
  writer.options.log = [&](bool, const std::string& message) {
    if (has(message, "has withdrawn"))
      stored_withdrawals.push_back(small.open().catalog.withdrawals().size());
  };
  REQUIRE(writer.appender.withdraw(2));
  CHECK(stored_withdrawals == std::vector<std::size_t>{1});
}

TEST_CASE("a withdrawal that cannot be stored is logged while it is retried") {
  SmallArchive small;
  small.put("a", "1");
  small.close_segment();
  TestWriter writer(small, "first");
  REQUIRE(writer.append());
  ObjectId next = writer.appender.last_segment()->header.id;
  ++next.number;
  const std::string obstacle = small.path(next) + std::string(kUnfinishedSuffix);
  REQUIRE(small.files.make_dir(obstacle, 0700));
  bool logged_meanwhile = false;
  writer.options.stop = [&] {
    logged_meanwhile = has(writer.log, "do not restore the revisions after 1");
    return has(writer.log, "retrying");
  };
  CHECK_FALSE(writer.appender.withdraw(1));
  CHECK(logged_meanwhile);
}

TEST_CASE("the bases of a crash loop do not use up the minimum number of bases") {
  SmallArchive small;
  for (int i = 0; i < 6; ++i) {
    small.put("a", std::to_string(i));
    small.close_segment();
    small.writer.header().surplus = i >= 2;
    small.take_base_backup();
  }
  small.close_segment();
  CHECK(small.prune_before(1000, 2).value() == 2);
  CHECK(small.keys_at({.revision = 2}) == "a=0 ");
}

TEST_CASE("an automatic timeline keeps the earlier history recognizable and restorable") {
  SmallArchive small, snapshot;
  for (SmallArchive* each : {&small, &snapshot}) each->put("a", "1");
  small.close_segment();
  const ObjectHeader first_end = small.writer.last();
  small.put("a", "2");
  small.begin_timeline();
  bool automatic = true;
  SUBCASE("automatic") { succeed(small.writer.header(), first_end, false); }
  SUBCASE("requested") { automatic = false; }
  for (const char* value : {"3", "4"}) {
    small.put("a", value);
    small.take_base_backup();
    small.close_segment();
  }
  snapshot.put("b", "after the restore");
  const Catalog catalog = small.open().catalog;
  const auto reason =
      check_lineage(catalog, *catalog.last_segment, {*snapshot.database(), 0, 3, {}, true});
  CHECK(reason.value().empty() == automatic);
  CHECK(small.prune_before(1000).value() > 0);
  CHECK(small.keys_at() == "a=4 ");
  CHECK(has(small.warnings, "--timeline 1") == automatic);
  CHECK((small.keys_at({.timeline = 1}) == "a=1 ") == automatic);
}

TEST_CASE(
    "a state checkpoint covers every revision since its hash, and is in no encrypted header") {
  const auto checkpoint_for = [](const Key& key, const std::string& value) {
    SmallArchive small(key);
    small.writer.expect_hash();
    small.put("flag", value);
    small.writer.note_hash({1, 0, 7});
    for (int i = 0; i < 30; ++i) small.put("heartbeat", "alive");
    small.close_segment();
    return small.writer.last().state_checkpoint;
  };
  CHECK(decode_state_checkpoint(checkpoint_for({}, "on")).value().hash.hash == 7);
  CHECK(checkpoint_for({}, "on") == checkpoint_for({}, "on"));
  CHECK(checkpoint_for({}, "on") != checkpoint_for({}, "no"));
  CHECK(checkpoint_for(test_key(), "on").empty());
}

TEST_CASE("a lost segment calls for a new base") {
  SmallArchive small;
  for (int i = 0; i < 3; ++i) small.close_segment();
  CHECK(why_not_restorable(small.open().catalog, {1, 3}).empty());
  REQUIRE(small.store->remove(ObjectId{1, 2}.name()));
  CHECK(has(why_not_restorable(small.open().catalog, {1, 3}), "0000000002.seg"));
  small.take_base_backup();
  small.close_segment();
  CHECK(why_not_restorable(small.open().catalog, {1, 4}).empty());
}

TEST_CASE("the latest state needs --timeline if the cluster has outlived its archive") {
  SmallArchive small;
  small.put("a", "1");
  small.close_segment();
  TestWriter writer(small, "first");
  SUBCASE("the archiver has lost its access") {
    REQUIRE(writer.appender.raise_alert("permission denied", false));
  }
  SUBCASE("the archiver has closed the timeline") {
    REQUIRE(writer.appender.raise_alert("the cluster is empty", true));
    CHECK(small.keys_at() == "a=1 ");
    REQUIRE(writer.append(WriterState::kClosed));
  }
  CHECK(fails(small.keys_at(), Code::kFailedPrecondition, "pass --timeline 1"));
  CHECK(small.keys_at({.timeline = 1}) == "a=1 ");
  CHECK(small.keys_at({.revision = 2}) == "a=1 ");
}

TEST_CASE("a rejected login puts only unconfirmed revisions in doubt") {
  for (const bool confirmed : {false, true}) {
    SmallArchive small;
    small.put("a", "1");
    small.close_segment(confirmed);
    TestWriter writer(small, "first");
    REQUIRE(writer.appender.raise_alert("permission denied", false, true));
    CHECK(small.dry_run({.revision = 2}).has_value() == confirmed);
    CHECK(small.dry_run({.revision = 2}, true) == 2);
  }
}

TEST_CASE("a stray segment does not hide that the archive has vanished") {
  SmallArchive small;
  small.close_segment();
  small.close_segment();
  const ObjectId base_backup{1, 1, ObjectKind::kBaseBackup};
  REQUIRE(small.store->remove(base_backup.name()));
  CHECK_FALSE(has_vanished(small.open().catalog, base_backup));
  REQUIRE(small.store->remove(ObjectId{1, 1}.name()));
  CHECK(has_vanished(small.open().catalog, base_backup));
}

TEST_CASE("a drill fails while the newest timeline has no base") {
  SmallArchive small;
  small.close_segment();
  small.begin_timeline();
  small.close_segment();
  SystemProcess process;
  testing::MemoryLogger log;
  CHECK(fails(drill(small.open(), process, log, "/bin/false"), Code::kDataLoss, "has no base"));
}

TEST_CASE("a drill fails if the only base is lost") {
  SmallArchive small;
  small.close_segment();
  REQUIRE(small.store->remove(small.open().catalog.spans.at(0).base_backup.id.name()));
  SystemProcess process;
  testing::MemoryLogger log;
  CHECK(fails(drill(small.open(), process, log, "/bin/false"), Code::kDataLoss, "has no base"));
}

TEST_CASE("the headers of an encrypted archive do not depend on keys or values") {
  const auto headers_for = [](const std::string& name, const std::string& value) {
    SmallArchive small(test_key());
    small.put(name, value);
    small.close_segment();
    small.take_base_backup();
    small.remove(name);
    small.close_segment();
    const Span span = small.open().catalog.spans.back();
    std::string bytes;
    for (ObjectHeader header : {span.base_backup, span.end}) {
      header.timeline_uid = header.sealed_key = header.previous = "";  // These are random.
      bytes += encode_header(header);
    }
    return bytes;
  };
  CHECK(headers_for("pin", "1234") == headers_for("key", "9999"));
}

TEST_CASE("a reader detects a join that an archiver with only the public key could not") {
  SmallArchive small(test_key()), other(test_key());
  small.put("a", "1");
  other.put("a", "2");
  small.close_segment();
  bool same = false;
  SUBCASE("same history") { same = true; }
  SUBCASE("other history") {}
  small.writer.note(Tag::kOverlap, ByteView((same ? small : other).writer.revision_digests()));
  small.put("b", "1");
  small.close_segment();
  CHECK(small.keys_at({.revision = 2}) == "a=1 ");
  CHECK((same ? small.keys_at() == "a=1 b=1 "
              : fails(small.keys_at(), Code::kCorruption, "different history")));
}

TEST_CASE("a drill fails if the segments do not follow from the base") {
  SmallArchive small;
  small.close_segment();
  Change change{2};
  std::string buffer;
  add_record(change.records, Tag::kPut,
             canonical({.key = "a", .create_revision = 1, .version = 7}, buffer));
  REQUIRE(small.writer.add(change, second(20)));
  small.writer.note(Tag::kHash, encode_cluster_hash({1, 0, 1}));
  small.close_segment();
  SystemProcess process;
  testing::MemoryLogger log;
  CHECK(fails(drill(small.open(), process, log, "/bin/false"), Code::kDataLoss,
              "mixes data from two different clusters"));
}

TEST_CASE("a restore counts the keys, and warns if only an earlier state has any") {
  SmallArchive small;
  small.put("a", "1");
  small.put("b", "1");
  small.close_segment();
  small.take_base_backup();
  small.put("a", "2");
  small.remove("a");
  small.remove("b");
  small.close_segment();
  SystemProcess process;
  testing::MemoryLogger log;
  for (const auto& [revision, keys] :
       std::map<std::int64_t, std::uint64_t>{{1, 0}, {3, 2}, {4, 2}, {5, 1}, {6, 0}}) {
    const RestoreOptions options{.point = {.revision = revision},
                                 .members = {{"", small.directory / "data"}},
                                 .dry_run = true};
    CHECK(restore(small.open(), process, log, options).value().moment.keys == keys);
    CHECK(has(small.warnings, "is empty") == (revision == 6));
  }
}

}  // namespace
}  // namespace truss::archive_test
