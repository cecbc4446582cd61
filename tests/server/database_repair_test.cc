#include <doctest/doctest.h>

#include "disk_tools.h"
#include "peer_cluster.h"
#include "repair/database_protocol.h"
#include "repair/quarantine.h"
#include "repair/unreadable_pages.h"
#include "repair/wal_survey.h"
#include "snapshots/received_snapshot.h"
#include "truss/bolt/intact_reader.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/verify.h"
#include "truss/bolt/walk.h"
#include "truss/snap/v2_store.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/segment.h"

/// Members repair their corrupt databases from their peers and from their WALs.
namespace database_repair_test {

using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;
using namespace std::chrono_literals;

constexpr const char* kDb = "/data/member/snap/db";
constexpr int kKeys = 120;
constexpr std::uint64_t kPage = 4096;

std::string key_of(int n) { return "key" + std::to_string(1000 + n); }
std::string marker_of(int n) { return "<value of " + key_of(n) + ">"; }
std::string value_of(int n) { return marker_of(n) + std::string(900, 'x'); }

void keep_whole_wal(Config& config) { config.repair_patience = 20s; }

void purge_wal(Config& config) {
  keep_whole_wal(config);
  config.snapshot_count = 20;
  config.wal_segment_bytes = 16 << 10;
  config.max_wals = 1;
  config.purge_interval = 1s;
}

struct Lab : PeerCluster {
  explicit Lab(std::size_t size = 3, const std::function<void(Config&)>& change = purge_wal)
      : PeerCluster(size, change) {
    for (std::size_t i = 0; i < size; ++i) names.emplace_back(1, static_cast<char>('a' + i));
    for (int n = 0; n < kKeys; ++n) put(key_of(n), value_of(n));
    write_padding(30);
    world.run_for(5s);
  }

  void ask(Op op, const std::string& body) {
    const std::string name = leader();
    REQUIRE(!name.empty());
    const auto done = (*this)[name].ask(op, body);
    REQUIRE((done && *done));
  }
  void put(const std::string& key, const std::string& value) {
    ask(Op::kPut, SimServer::put_body(key, value));
  }
  void write_padding(int count) {
    for (int n = 0; n < count; ++n) put("padding", std::string(500, 'p'));
  }
  void erase(const std::string& key) {
    std::string body;
    PbWriter(body).put_bytes(1, key);
    ask(Op::kDeleteRange, body);
  }
  std::int64_t revision() { return (*this)[leader()]->store().current_revision(); }
  void compact(std::int64_t at) {
    std::string body;
    PbWriter(body).put_varint(1, static_cast<std::uint64_t>(at));
    ask(Op::kCompaction, body);
    world.run_for(1s);
  }

  void overwrite(const std::string& name, std::uint64_t offset, ByteView bytes) {
    const auto file = disk(name).open(kDb, {.write = true}).value();
    REQUIRE(file->pwrite(bytes, offset));
    REQUIRE(file->sync());
  }
  /// Changes every copy of `text` in the database, stale ones included.
  void corrupt(const std::string& name, const std::string& text) {
    const std::string bytes = read_file(disk(name), kDb).value();
    REQUIRE(bytes.find(text) != std::string::npos);
    for (auto at = bytes.find(text); at != std::string::npos; at = bytes.find(text, at + 1)) {
      overwrite(name, at + 1, "#");
    }
  }
  void zero_branch_pages(const std::string& name) {
    const std::string bytes = read_file(disk(name), kDb).value();
    for (std::uint64_t at = 2 * kPage; at < bytes.size(); at += kPage) {
      if (bytes[at + 8] == 1) overwrite(name, at, std::string(kPage, '\0'));
    }
  }
  bool has_first_segment(const std::string& name) {
    return wal::list_segments(disk(name), "/data/member/wal").value().front().sequence == 0;
  }
  Counters counters(const std::string& name) { return (*this)[name]->maintenance().counters(); }
  void restart(const std::string& name) { REQUIRE_MESSAGE(start(name), error(name)); }

  /// Each start begins while the earlier ones still wait for their peers.
  void start_together() {
    std::vector<std::unique_ptr<Executor>> starters;
    Duration delay{};
    for (const std::string& name : names) {
      starters.push_back(world.make_executor("start " + name));
      starters.back()->post_at(world.clock().now() + delay, [this, name] { start(name); });
      delay += 100ms;
    }
    world.run_for(1s);
    for (const std::string& name : names) REQUIRE_MESSAGE(runs(name), error(name));
  }

  void check_intact() {
    put("last", "write");
    world.run_for(5s);
    CHECK(same_hash());
    for (const std::string& name : names) {
      CAPTURE(name);
      REQUIRE((*this)[name].member().alive());
      CHECK((*this)[name].get("last") == "write");
      for (int n = 10; n < kKeys; ++n) REQUIRE((*this)[name].get(key_of(n)) == value_of(n));
      CHECK(bolt::verify_file(disk(name), kDb).value().empty());
    }
  }

  std::vector<std::string> names;
};

TEST_CASE("database repair: a running member fetches only the corrupt page") {
  Lab lab;
  std::string name;
  SUBCASE("a follower") { name = lab.follower(); }
  SUBCASE("the leader") { name = lab.leader(); }
  for (const std::uint64_t repairs : {1, 2}) {
    lab.corrupt(name, marker_of(40));
    CHECK(lab[name].get(key_of(40)) == std::nullopt);
    REQUIRE(lab.run_until([&] { return lab.counters(name).database_repairs == repairs; }));
    CHECK(lab.counters(name).repair_fetched_bytes < repairs * 2 * kPage);
    lab.world.run_for(10s);
    lab.check_intact();
  }
  CHECK(lab.disk(name).list("/data/member/quarantine").value().size() == 2);
  lab.power_off(name);
  lab.restart(name);
  lab.check_intact();
}

TEST_CASE("database repair: three running members repair each other") {
  Lab lab;
  int n = 20;
  for (const std::string& name : lab.names) {
    lab.corrupt(name, marker_of(n += 20));
    CHECK(lab[name].get(key_of(n)) == std::nullopt);
  }
  lab.world.run_for(10s);
  lab.check_intact();
}

TEST_CASE("database repair: a compaction that meets a corrupt page brings no deleted key back") {
  Lab lab;
  lab.put("before", "<next to the tombstone>");
  lab.erase(key_of(1));
  lab.put("after", "<next to the tombstone>");
  lab.write_padding(30);
  lab.world.run_for(1s);
  const std::string name = lab.follower();
  lab.corrupt(name, "<next to the tombstone>");
  lab.compact(lab.revision());
  REQUIRE(lab.run_until([&] { return lab.counters(name).database_repairs == 1; }));
  CHECK(lab.counters(name).repair_fetched_bytes < 3 * kPage);
  CHECK(lab[name].get(key_of(1)) == std::nullopt);
  lab.check_intact();
}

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
  const auto before = survey_wal(lab.disk(name), "/data/member/wal").hard_state;
  lab.restart(name);
  const auto after = survey_wal(lab.disk(name), "/data/member/wal").hard_state;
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
  Lab lab;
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

TEST_CASE("database repair: a leaf supplies records only if nothing but records is corrupt") {
  Lab lab(1);
  lab.stop("a");
  const auto intact_values = [&] {
    const auto file = lab.disk("a").open(kDb, {}).value();
    const auto choice = bolt::choose_meta(bolt::read_head(*file).value(), kDb).value();
    const bolt::IntactReader reader(*file, kDb, choice.meta);
    int count = 0;
    const auto note = [&](ByteView, ByteView value) {
      count += value.find(std::string(900, 'x')) != ByteView::npos ? 1 : 0;
      return true;
    };
    for (std::optional<std::string> from = ""; from;) {
      const auto hole = reader.scan("key", *from, note);
      from = hole ? hole->end : std::nullopt;
    }
    return count;
  };
  const std::string bytes = read_file(lab.disk("a"), kDb).value();
  const std::string marker = marker_of(40);
  lab.corrupt("a", marker);
  CHECK(intact_values() == kKeys - 1);
  // An unused flag of the first element belongs to no record.
  for (auto at = bytes.find(marker); at != std::string::npos; at = bytes.find(marker, at + 1)) {
    lab.overwrite("a", at / kPage * kPage + bolt::kHeaderBytes + 3, "#");
  }
  CHECK(intact_values() < kKeys - 1);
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

TEST_CASE("database repair: a failing disk is reported instead of repaired forever") {
  Lab lab;
  const std::string name = lab.follower();
  lab.config(name).max_repairs = 2;
  for (const bool starts : {true, true, false}) {
    lab.stop(name);
    lab.corrupt(name, marker_of(40));
    REQUIRE(lab.start(name) == starts);
  }
  CHECK(lab.error(name).find("disk or memory is probably failing") != std::string::npos);
  REQUIRE(remove_all(lab.disk(name), "/data/member/quarantine"));
  lab.restart(name);
  lab.check_intact();
}

TEST_CASE("database repair: a corrupt database never reaches a lagging follower") {
  Lab lab(3, [](Config& config) {
    purge_wal(config);
    config.snapshot_catchup_entries = 5;
  });
  const std::string lagging = lab.follower();
  lab.stop(lagging);
  lab.write_padding(60);
  lab.corrupt(lab.leader(), marker_of(40));
  lab.restart(lagging);
  lab.world.run_for(30s);
  CHECK(lab[lagging].logger().contains("applied snapshot"));
  CHECK(lab.counters(lagging).database_repairs == 0);
  lab.check_intact();
}

TEST_CASE("database repair: a received database is verified before it is installed") {
  Lab lab(1);
  lab.stop("a");
  raft::Snapshot snapshot;
  snapshot.data = SharedBytes::copy(snap::write_v2_store({}));
  CHECK(check_received(lab.disk("a"), kDb, snapshot, kDefaultLevel));
  lab.corrupt("a", marker_of(40));
  const Result<> checked = check_received(lab.disk("a"), kDb, snapshot, kDefaultLevel);
  REQUIRE_FALSE(checked);
  CHECK(checked.error().code == Code::kCorruption);
}

TEST_CASE("database repair: no records stay at the place of an unreadable page") {
  Lab lab(1);
  lab.stop("a");
  const auto in_use = [&](std::uint64_t page) {
    const auto db = bolt::DB::open(lab.disk("a"), kDb, {.read_only = true}).value();
    const bolt::Tx tx = db->begin_read().value();
    return bolt::reachable_pages(tx.view(), tx.meta()).value().contains(page);
  };
  const std::string bytes = read_file(lab.disk("a"), kDb).value();
  std::size_t at = bytes.find(marker_of(40));
  while (at != std::string::npos && !in_use(at / kPage)) at = bytes.find(marker_of(40), at + 1);
  REQUIRE(at != std::string::npos);
  truss::testing::SimProcess process;
  REQUIRE(vacate_pages(lab.disk("a"), process, kDb, {at / kPage}));
  CHECK_FALSE(in_use(at / kPage));
  lab.restart("a");
  CHECK(lab.counters("a").database_repairs == 0);
  lab.check_intact();
}

TEST_CASE("database repair: the quarantine keeps a bounded number of files") {
  SimRuntime world(1);
  SimFileSystem disk;
  Config config = small_config();
  config.max_repairs = 3;
  Quarantine quarantine(disk, world.clock(), config);
  for (int i = 0; i < 5; ++i) REQUIRE(quarantine.keep("db-pages", "bytes"));
  CHECK(disk.list("/data/member/quarantine").value().size() == 3);
  CHECK_FALSE(quarantine.admit());
  world.run_for(Quarantine::kPeriod + 1s);
  CHECK(quarantine.admit());
}

TEST_CASE("database repair: a message with a changed byte is rejected") {
  const DatabaseResponse response{DatabaseState{7, 2, 5, 3, kPage},
                                  {false, {false, "next"}, {{"k", "v"}, {"l", ""}}}};
  const std::string bytes = encode(response);
  CHECK(decode_database_response(bytes) == response);
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    std::string changed = bytes;
    changed[i] ^= 1;
    CHECK_FALSE(decode_database_response(changed));
  }
}

}  // namespace database_repair_test
