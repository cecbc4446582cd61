#include <doctest/doctest.h>

#include "database_repair_lab.h"
#include "disk_tools.h"
#include "truss/recovery/fetched_records.h"
#include "truss/recovery/lost_data.h"
#include "truss/recovery/replayable_wal.h"
#include "truss/schema/revision.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/segment.h"

/// Starting members repair their corrupt databases from their peers and from their WALs.
namespace database_repair_test {

TEST_CASE("database repair: a starting member repairs any part of its file from its peers") {
  Lab lab;
  const std::string name = lab.follower();
  REQUIRE_FALSE(lab.has_first_segment(name));
  lab.stop(name);
  std::uint64_t most_bytes = UINT64_MAX;
  SUBCASE("a value") {
    lab.corrupt(name, marker_of(40));
    most_bytes = 2 * kPage;
  }
  SUBCASE("the branch pages") { lab.zero_branch_pages(name); }
  SUBCASE("the top level") { lab.corrupt(name, "consistent_index"); }
  SUBCASE("both meta pages") { lab.overwrite(name, 0, std::string(2 * kPage, '\0')); }
  SUBCASE("a truncated file") {
    REQUIRE(lab.disk(name).open(kDb, {.write = true}).value()->truncate(5 * kPage));
  }
  SUBCASE("a missing file") { REQUIRE(lab.disk(name).remove(kDb)); }
  lab.write_padding(5);
  const auto before = replayable_wal(lab.disk(name), "/data/member/wal").hard_state;
  lab.restart(name);
  const auto after = replayable_wal(lab.disk(name), "/data/member/wal").hard_state;
  CHECK(after.term == before.term);
  CHECK(after.vote == before.vote);
  CHECK(lab.counters(name).database_repairs == 1);
  CHECK(lab.counters(name).repair_fetched_bytes < most_bytes);
  lab.check_intact();
  lab.power_off(name);
  lab.restart(name);
  lab.check_intact();
}

TEST_CASE("database repair: the start of the WAL, which has the member's ID, is corrupt too") {
  CompatLevel level = CompatLevel::k36;
  SUBCASE("the database stores its term") {}
  SUBCASE("the database does not store its term") { level = CompatLevel::k34; }
  Lab lab(3, [level](Config& config) {
    purge_wal(config);
    config.compat = level;
  });
  const std::string name = lab.follower();
  lab.stop(name);
  lab.corrupt(name, "consistent_index");
  const std::string dir = "/data/member/wal";
  const std::string oldest = wal::list_segments(lab.disk(name), dir).value().front().file_name();
  const auto segment = lab.disk(name).open(join_path(dir, oldest), {.write = true}).value();
  REQUIRE(segment->pwrite(std::string(kPage, '\0'), 0));
  REQUIRE(segment->sync());
  lab.write_padding(5);
  lab.restart(name);
  CHECK(lab.counters(name).database_repairs >= 1);
  lab.check_intact();
}

TEST_CASE("database repair: a removed member that has lost data can still use --rejoin") {
  Lab lab;
  const std::string name = lab.follower();
  const std::string leader = lab.leader();
  const raft::NodeId id = lab.id(name);
  lab.stop(name);
  lab.settle();
  REQUIRE(lab.remove(leader, id));
  lab.settle();
  bool wiped = true;
  SUBCASE("the marker is the one that a repair writes for a WAL with only bootstrap entries") {
    REQUIRE(record_lost_entries(lab.disk(name), lab.config(name), {}, {}));
  }
  SUBCASE("a directory with the member's own history is kept") { wiped = false; }
  REQUIRE(lab.disk(name).remove(kDb));
  REQUIRE_MESSAGE(lab.start(name), lab.error(name));
  REQUIRE(lab.counters(name).repair_fetched_bytes > 0);
  lab.wire.dial(Lab::url(name), Lab::url(leader));
  lab.settle();
  const auto marker = load_lost_data(lab.disk(name), lab.config(name)).value();
  CHECK_MESSAGE((marker && marker->kind == LostData::Kind::kWiped) == wiped,
                lab[name].logger().text());
}

TEST_CASE("database repair: the peers have compacted further") {
  Lab lab;
  lab.erase(key_of(1));
  lab.write_padding(10);
  lab.world.run_for(1s);
  const std::string name = lab.follower();
  lab.stop(name);
  lab.corrupt(name, marker_of(40));
  std::uint64_t most_bytes = UINT64_MAX;
  SUBCASE("to a revision that the member has") { most_bytes = 15 * kPage; }
  SUBCASE("beyond the member's revision") { lab.erase(key_of(2)); }
  lab.compact(lab.revision());
  lab.restart(name);
  CHECK(lab.counters(name).repair_fetched_bytes < most_bytes);
  CHECK(lab[name].get(key_of(1)) == std::nullopt);
  lab.check_intact();
}

/// Gives the `number`th record from the end of the WAL another type, which its CRC does not cover.
/// Returns false if the WAL has fewer records.
bool change_record_type(FileSystem& disk, std::size_t number, int flipped_bits) {
  const std::string dir = "/data/member/wal";
  auto names = wal::list_segments(disk, dir).value();
  for (; !names.empty(); names.pop_back()) {
    const std::string path = join_path(dir, names.back().file_name());
    const auto file = disk.open(path, {.write = true}).value();
    std::vector<std::pair<std::uint64_t, wal::RecordType>> records;
    wal::LogReader reader({{path, file.get()}});
    for (wal::Record record; reader.next(record).value();)
      records.emplace_back(reader.place().offset, record.type);
    if (number < records.size()) {
      const auto [offset, type] = records[records.size() - 1 - number];
      const std::string changed(1, static_cast<char>(static_cast<int>(type) ^ flipped_bits));
      REQUIRE(file->pwrite(changed, offset + wal::kFrameHeaderBytes + 1));
      return true;
    }
    number -= records.size();
  }
  return false;
}

TEST_CASE("database repair: the WAL also has a record of the wrong type") {
  for (std::size_t number = 0; number < 24; ++number) {
    for (const int flipped_bits : {1, 2, 3, 4, 6, 7, 64}) {
      CAPTURE(number);
      CAPTURE(flipped_bits);
      Lab lab;
      const std::string name = lab.follower();
      lab.write_padding(4);  // A start ignores the entries before the last snapshot.
      lab.stop(name);
      lab.write_padding(10);
      REQUIRE(lab.disk(name).remove(kDb));
      REQUIRE(change_record_type(lab.disk(name), number, flipped_bits));
      CHECK_FALSE(replayable_wal(lab.disk(name), "/data/member/wal").intact);
      lab.restart(name);
      lab.check_intact();
    }
  }
}

TEST_CASE("database repair: a peer's state overrules the uncommitted entries of a corrupt WAL") {
  for (const CompatLevel level : {CompatLevel::k34, CompatLevel::k36}) {
    for (const std::size_t number : {8, 20, 35, 50, 65}) {
      CAPTURE(level_name(level));
      CAPTURE(number);
      Lab lab(3, [level](Config& config) {
        purge_wal(config);
        config.compat = level;
        config.max_wals = 3;
      });
      const std::string name = lab.leader();
      lab.wire.isolate(Lab::url(name));
      for (int i = 0; i < 5; ++i) {
        lab[name]->kv().propose(Op::kPut, SimServer::put_body("uncommitted", "yes"), {},
                                [](const Result<ApplyResponse>&) {});
      }
      lab.world.run_for(100ms);
      lab.kill(name);
      lab.wire.heal();
      lab.world.run_for(10s);
      lab.put("committed", "yes");
      REQUIRE(lab.disk(name).remove(kDb));
      REQUIRE(change_record_type(lab.disk(name), number, 64));
      lab.restart(name);
      lab.check_intact();
      CHECK_FALSE(lab[name].get("uncommitted"));
    }
  }
}

TEST_CASE("WAL survey: an unusual order is intact, and a wrong type hides no later record") {
  using raft::Index;
  using raft::Term;
  const std::string dir = "/data/member/wal";
  truss::testing::SimFileSystem disk;
  truss::testing::SimProcess process;
  REQUIRE(disk.make_dir("/data"));
  REQUIRE(disk.make_dir("/data/member"));
  wal::Options options{.sync_record = false};
  options.segment_bytes = 64 << 10;
  const auto log =
      wal::Wal::create(disk, process, dir, wal::encode_identity({raft::NodeId(7), 9}), options)
          .value();
  const auto append = [&](std::uint64_t index, raft::EntryType type) {
    log->save({}, std::vector{raft::Entry{Term(1), Index(index), type, SharedBytes::copy("x")}});
  };
  append(1, raft::EntryType::kConfChange);
  log->save({Term(2), raft::kNoNode, Index(50)}, {});  // Early etcd 3.4 saves this first.
  log->save_snapshot({Index(50), Term(1)}, nullptr);
  append(51, raft::EntryType::kNormal);
  log->close();
  CHECK(replayable_wal(disk, dir).intact);
  REQUIRE(change_record_type(disk, 3, 1));
  CHECK_FALSE(replayable_wal(disk, dir).intact);
  CHECK(replayable_wal(disk, dir).last == Index(51));
}

TEST_CASE("database repair: an attempt that cannot record its snapshot leaves no database behind") {
  Lab lab;
  const std::string name = lab.follower();
  lab.stop(name);
  lab.write_padding(10);
  lab.world.run_for(2s);
  REQUIRE(lab.disk(name).remove(kDb));
  lab.disk(name).inject(
      [](const truss::testing::SimOp& op) -> std::optional<truss::testing::SimFault> {
        if (op.kind != truss::testing::OpKind::kWrite || !op.path.ends_with(".snap"))
          return std::nullopt;
        return truss::testing::SimFault::error(EIO);
      });
  REQUIRE_FALSE(lab.start(name));
  const auto files = lab.disk(name).list("/data/member/snap").value();
  CHECK(std::ranges::none_of(files, [](const auto& file) { return file.ends_with(".snap.db"); }));
  lab.disk(name).inject({});
  lab.restart(name);
  lab.check_intact();
}

TEST_CASE("database repair: the only reachable peer has not seen the last compaction") {
  Lab lab;
  lab.put("deleted", "<deleted value>");
  lab.put("neighbor", "<neighbor value>");
  lab.write_padding(20);
  lab.erase("deleted");
  lab.write_padding(20);
  lab.world.run_for(1s);
  const std::int64_t revision = lab.revision();
  const std::string leader = lab.leader();
  const std::string lagging = lab.follower();
  lab.stop(lagging);
  const std::string name = lab.follower();
  lab.compact(revision);
  lab.write_padding(20);
  lab.world.run_for(1s);
  lab.stop(name);
  lab.stop(leader);
  lab.corrupt(name, "<neighbor value>");
  lab.restart(lagging);
  lab.restart(name);
  CHECK(lab[name].get("neighbor") == "<neighbor value>");
  CHECK(lab[name].get("deleted") == std::nullopt);
  lab.restart(leader);
  lab.check_intact();
}

TEST_CASE("database repair: three members that cannot start repair each other") {
  Lab lab;
  int n = 20;
  for (const std::string& name : lab.names) lab.power_off(name);
  for (const std::string& name : lab.names) {
    REQUIRE_FALSE(lab.has_first_segment(name));
    lab.corrupt(name, marker_of(n += 20));
  }
  SUBCASE("in different records") {}
  SUBCASE("one has lost its file") { REQUIRE(lab.disk("c").remove(kDb)); }
  lab.start_together();
  lab.check_intact();
}

TEST_CASE("database repair: members combine the intact records of one page") {
  Lab lab;
  for (const std::string& name : lab.names) lab.stop(name);
  lab.corrupt("a", marker_of(40));
  lab.corrupt("b", marker_of(41));
  SUBCASE("three neighbors") { lab.corrupt("c", marker_of(42)); }
  SUBCASE("each record has one good copy") {
    lab.corrupt("a", marker_of(42));
    lab.corrupt("b", marker_of(42));
    lab.corrupt("c", marker_of(40));
    lab.corrupt("c", marker_of(41));
  }
  lab.start_together();
  lab.check_intact();
}

TEST_CASE("database repair: the only good copy is on a member that is behind the compaction") {
  Lab lab;
  lab.stop("c");
  lab.write_padding(1);
  lab.erase(key_of(5));
  lab.write_padding(60);
  lab.compact(lab.revision());
  lab.write_padding(30);
  lab.world.run_for(5s);
  for (const char* name : {"a", "b"}) lab.stop(name);
  for (const char* name : {"a", "b"}) lab.corrupt(name, marker_of(4));
  lab.restart("c");
  for (const char* name : {"a", "b"}) {
    lab.restart(name);
    CHECK(lab[name].get(key_of(4)) == value_of(4));
    CHECK(lab[name].get(key_of(5)) == std::nullopt);
  }
  CHECK(lab["a"].logger().contains("matched by checksum"));
  lab.check_intact();
}

TEST_CASE("database repair: members at different indexes combine their intact roles") {
  Lab lab;
  const auto role = [](int n) { return "<role " + std::to_string(100 + n) + ">"; };
  for (int n = 0; n < 30; ++n) {
    std::string body;
    PbWriter(body).put_bytes(1, role(n) + std::string(400, 'r'));
    lab.ask(Op::kAuthRoleAdd, body);
  }
  lab.write_padding(30);
  lab.world.run_for(1s);
  lab.stop("a");
  lab.write_padding(2);
  lab.world.run_for(1s);
  lab.stop("b");
  lab.stop("c");
  lab.corrupt("a", role(2));
  lab.corrupt("b", role(15));
  lab.corrupt("c", role(15));
  lab.start_together();
  lab.check_intact();
  for (const std::string& name : lab.names) {
    const std::string bytes = read_file(lab.disk(name), kDb).value();
    for (int n = 0; n < 30; ++n) CHECK(bytes.find(role(n)) != std::string::npos);
  }
}

TEST_CASE("database repair: a single member replays its complete WAL") {
  Lab lab(1, [](Config& config) { config.snapshot_count = 20; });
  lab.stop("a");
  SUBCASE("a corrupt value") { lab.corrupt("a", marker_of(40)); }
  SUBCASE("a missing file") { REQUIRE(lab.disk("a").remove(kDb)); }
  lab.restart("a");
  CHECK(lab["a"].logger().contains("all from the WAL"));
  lab.check_intact();
}

TEST_CASE("database repair: without a good copy the member stops and changes nothing") {
  Lab lab;
  for (const std::string& name : lab.names) lab.corrupt(name, marker_of(40));
  lab.stop("a");
  std::string expected = "has an intact copy of revisions ";
  SUBCASE("all copies are corrupt") {}
  SUBCASE("the peers are down") {
    lab.kill("b");
    lab.kill("c");
    expected = "start the other members";
  }
  SUBCASE("the peers run etcd") {
    for (const char* name : {"b", "c"}) {
      lab.kill(name);
      lab.wire.fake(Lab::url(name), {});
    }
    expected = "run `mv /data/member /data/member.corrupt`, and start this member with";
  }
  SUBCASE("repair is off") {
    lab.config("a").auto_repair = false;
    expected = kDb;
  }
  const auto before = fingerprint(lab.disk("a"), "/data");
  REQUIRE_FALSE(lab.start("a"));
  CHECK_MESSAGE(lab.error("a").find(expected) != std::string::npos, lab.error("a"));
  CHECK(fingerprint(lab.disk("a"), "/data") == before);
}

TEST_CASE("database repair: a power failure at any step of a repair loses nothing") {
  Lab lab;
  const std::string name = lab.follower();
  lab.stop(name);
  lab.corrupt(name, "consistent_index");
  lab.write_padding(5);
  std::vector<std::unique_ptr<SimFileSystem>> crashed;
  SeededRandom random(7);
  SimFileSystem& disk = lab.disk(name);
  disk.inject([&](const truss::testing::SimOp& op) -> std::optional<truss::testing::SimFault> {
    if (truss::testing::is_point(op.kind)) crashed.push_back(disk.crashed(random));
    return std::nullopt;
  });
  // The leader must not learn of entries that the crashed copies lack.
  for (const std::string& other : lab.names) lab.wire.block(Lab::url(other), Lab::url(name));
  lab.restart(name);
  disk.inject(nullptr);
  CHECK(crashed.size() > 10);
  for (auto& copy : crashed) {
    lab.kill(name);
    lab.replace_disk(name, std::move(copy));
    lab.restart(name);
    REQUIRE(lab[name].get(key_of(40)) == value_of(40));
  }
  lab.wire.heal();
  lab.check_intact();
}

TEST_CASE("database repair: an interrupted repair does not fetch its records again") {
  constexpr const char* kFetched = "/data/member/snap/db.tmp.fetched";
  constexpr std::uint64_t kAllValuesBytes = kKeys * 900;
  Lab lab;
  const std::string name = lab.follower();
  lab.stop(name);
  SimFileSystem& disk = lab.disk(name);
  REQUIRE(disk.remove(kDb));
  std::unique_ptr<SimFileSystem> killed;
  disk.inject([&](const truss::testing::SimOp& op) -> std::optional<truss::testing::SimFault> {
    if (!killed && op.path.ends_with("db.tmp.repair") && truss::testing::is_sync(op.kind)) {
      killed = disk.clone();
    }
    return std::nullopt;
  });
  // The leader must not learn of entries that the copy lacks.
  for (const std::string& other : lab.names) lab.wire.block(Lab::url(other), Lab::url(name));
  lab.restart(name);
  disk.inject(nullptr);
  REQUIRE(lab.counters(name).repair_fetched_bytes > kAllValuesBytes);
  REQUIRE(killed);
  lab.kill(name);
  lab.replace_disk(name, std::move(killed));
  bool resumes = true;
  SUBCASE("nothing has changed") {}
  SUBCASE("the cluster has compacted") {
    lab.erase(key_of(1));
    lab.write_padding(5);
    lab.compact(lab.revision());
  }
  SUBCASE("the kept records are corrupt") {
    REQUIRE(lab.disk(name).open(kFetched, {.write = true}).value()->pwrite("#", 50'000));
    resumes = false;
  }
  lab.restart(name);
  CHECK((lab.counters(name).repair_fetched_bytes < kAllValuesBytes / 4) == resumes);
  CHECK_FALSE(exists(lab.disk(name), kFetched));
  lab.wire.heal();
  lab.check_intact();
}

TEST_CASE("database repair: a kept record is used only if the peer has the same value") {
  SimFileSystem disk;
  REQUIRE(disk.make_dir("/snap"));
  std::string value(1000, 'a');
  int values_sent = 0;
  const RecordSource peer{
      "peer", {}, [&](const RecordQuery& query, RecordSource::Done done) {
        values_sent += query.checksums ? 0 : 1;
        done(RecordChunk{false,
                         query.end,
                         {{query.from.key, query.checksums ? value_checksum(value) : value}},
                         query.checksums});
      }};
  const auto read_after_restart = [&](std::uint64_t free_bytes) {
    FetchedRecords fetched(disk, "/snap", free_bytes);
    fetched.set_database_size(100'000);
    std::string got;
    fetched.cached(peer).read(
        {.target = {},
         .from = BucketPosition::after_revision(1),
         .end = BucketPosition::after_revision(2)},
        [&](Result<RecordChunk> chunk) { got = chunk.value().records.at(0).second; });
    return got;
  };
  CHECK(read_after_restart(1'000'000) == value);
  CHECK(read_after_restart(1'000'000) == value);
  CHECK(values_sent == 1);
  value.back() = 'b';
  CHECK(read_after_restart(1'000'000) == value);
  CHECK(values_sent == 2);
  // The new database needs all of the free space.
  CHECK(read_after_restart(100'000) == value);
  CHECK(disk.stat("/snap/db.tmp.fetched").value().size == 0);
}

}  // namespace database_repair_test
