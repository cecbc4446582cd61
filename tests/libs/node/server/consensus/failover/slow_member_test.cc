#include <doctest/doctest.h>

#include <algorithm>
#include <set>

#include "consensus/failover/gauges.h"
#include "peer_cluster.h"

/// Members with a slow or hung disk, too little CPU time or a broken link.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;
using namespace std::chrono_literals;

namespace {

/// A cluster whose clients keep writing and reading through every member.
class SlowCluster : public PeerCluster {
 public:
  using Names = std::vector<std::string>;

  explicit SlowCluster(std::size_t size = 3, std::function<void(Config&)> change = nullptr)
      : PeerCluster(size, std::move(change)), first(leader()) {
    REQUIRE(!first.empty());
    for (std::size_t i = 0; i < size; ++i) all.emplace_back(1, static_cast<char>('a' + i));
    std::ranges::remove_copy(all, std::back_inserter(others), first);
    world.run_for(1s);
    first_term = (*this)[first]->term();
  }

  /// Sends a put and a linearizable read to each of `through` every 50 ms.
  void load(const Names& through, Duration time) {
    for (const MonoTime end = now() + time; now() < end; world.run_for(50ms)) {
      for (const std::string& name : through) {
        put(name, "v");
        (*this)[name]->kv().linearizable_read_notify(record<void>());
      }
    }
  }
  void put(const std::string& name, const std::string& value) {
    const std::string body = SimServer::put_body("k" + std::to_string(++keys), value);
    (*this)[name]->kv().propose(Op::kPut, body, record<ApplyResponse>());
  }
  /// Each sync of the `slow` members takes half a second.
  void load_with_slow_syncs(const Names& slow, Duration time) {
    for (const MonoTime end = now() + time; now() < end;) {
      for (const std::string& name : slow) (*this)[name].hang_disk(true);
      load(all, 500ms);
      for (const std::string& name : slow) (*this)[name].hang_disk(false);
      world.run_for(1ms);
    }
  }
  /// The `starved` members run for a tenth of the time.
  void starve(const Names& starved, Duration time) {
    for (const MonoTime end = now() + time; now() < end;) {
      for (const std::string& name : starved) (*this)[name].pause(true);
      load(others, 450ms);
      for (const std::string& name : starved) (*this)[name].pause(false);
      load(others, 50ms);
    }
  }
  /// Drops the messages for which `drops` is true.
  void drop(std::function<bool(const raft::Message&)> drops) {
    wire.route = [drops = std::move(drops)](auto&, auto&, const raft::Message& message) {
      return drops(message) ? std::nullopt : std::optional<Duration>(1ms);
    };
  }

  bool leads(const std::string& name) { return (*this)[name]->maintenance().status().is_leader; }
  std::uint64_t elections() { return (*this)[others.front()]->term().value() - first_term.value(); }
  bool logged(const std::string& name, std::string_view text) {
    return (*this)[name].logger().contains(text);
  }
  /// Waits for the outstanding requests, and returns whether all requests so far have succeeded.
  bool all_succeed() {
    return run_until([this] { return tally->open == 0; }) && tally->failed == 0;
  }
  MonoTime now() { return world.clock().now(); }

  struct Tally {
    int open = 0;
    int failed = 0;
    Duration slowest{};
  };
  const std::string first;  ///< the first leader
  Names all;
  Names others;
  raft::Term first_term;
  int keys = 0;
  std::shared_ptr<Tally> tally = std::make_shared<Tally>();

 private:
  template <class T>
  absl::AnyInvocable<void(Result<T>)> record() {
    ++tally->open;
    return [counts = tally, &clock = world.clock(), sent = now()](const Result<T>& result) {
      --counts->open;
      counts->failed += result ? 0 : 1;
      counts->slowest = std::max(counts->slowest, clock.now() - sent);
    };
  }
};

constexpr std::string_view kTurnsAway = "turning clients away";

std::size_t bytes_on_wire(const raft::Message& message) {
  std::size_t bytes = message.context.size();
  for (const raft::Entry& entry : message.entries) bytes += entry.data.size();
  return bytes;
}

bool reports_hung_wal(SimServer& member) {
  return std::ranges::count(member->maintenance().status().errors,
                            "etcdserver: the disk of the write-ahead log does not answer") == 1;
}

}  // namespace

// --- Slow and hung disks ---------------------------------------------------------------------

TEST_CASE("slow member: clients do not wait for a follower's slow WAL") {
  SlowCluster c(3, [](Config& config) { config.snapshot_count = 50; });
  c.load_with_slow_syncs({c.others[0]}, 5s);
  CHECK(c.all_succeed());
  CHECK(c.tally->slowest < 50ms);
  CHECK(c.elections() == 0);
  CHECK(c.logged(c.others[0], "this member has a local fault"));
  CHECK(!c.logged(c.others[0], kTurnsAway));
}

TEST_CASE("slow member: a leader with a slow WAL hands over, and no request waits for its disk") {
  SlowCluster c;
  c.load_with_slow_syncs({c.first}, 6s);
  CHECK(!c.leads(c.first));
  CHECK(c.elections() == 1);
  CHECK(c.all_succeed());
  CHECK(c.tally->slowest < 200ms);
  CHECK(!c.logged(c.first, kTurnsAway));
}

TEST_CASE("slow member: a leader whose syncs are long because of large puts keeps leading") {
  SlowCluster c;
  const std::string value(1 << 20, 'v');
  for (int batch = 0; batch < 7; ++batch) {
    c[c.first].hang_disk(true);
    for (int i = 0; i < 7; ++i) c.put(c.first, value);
    c.world.run_for(399ms);
    c[c.first].hang_disk(false);
    c.world.run_for(1ms);
  }
  c.world.run_for(1s);
  CHECK(c.all_succeed());
  CHECK(c.elections() == 0);
  CHECK(!c.logged(c.first, "this member has a local fault"));
}

TEST_CASE("slow member: a long queue of appends is synced in parts") {
  SlowCluster c;
  const auto counters = [&c] { return c[c.first]->maintenance().counters(); };
  const auto before = counters();
  const std::string value(1 << 20, 'v');
  c[c.first].hang_disk(true);
  for (int i = 0; i < 20; ++i) {
    c.put(c.first, value);
    c.world.run_for(20ms);
  }
  c[c.first].hang_disk(false);
  c.world.run_for(1s);
  CHECK(c.all_succeed());
  CHECK(counters().wal_syncs >= before.wal_syncs + 2);
  CHECK(counters().wal_bytes_written >= before.wal_bytes_written + 20 * value.size());
}

TEST_CASE("slow member: the backend's batch limit does not make clients wait for a slow WAL") {
  SlowCluster c(3, [](Config& config) { config.backend_batch_limit = 5; });
  c.load_with_slow_syncs({c.others[0]}, 1s);
  c.tally = std::make_shared<SlowCluster::Tally>();
  c.load_with_slow_syncs({c.others[0]}, 3s);
  CHECK(c.all_succeed());
  CHECK(c.tally->slowest < 50ms);
}

TEST_CASE("slow member: a hung WAL ends leadership within two election timeouts, but not service") {
  SlowCluster c;
  for (int occurrence = 1; occurrence <= 2; ++occurrence) {
    c[c.first].hang_disk(true);
    c.load(c.all, 2s);
    CHECK(!c.leads(c.first));
    CHECK(!c.logged(c.first, kTurnsAway));
    CHECK(reports_hung_wal(c[c.first]));
    CHECK(!reports_hung_wal(c[c.others[0]]));
    c[c.first].hang_disk(false);
    CHECK(c.all_succeed());
    c.world.run_for(15s);
    CHECK(!reports_hung_wal(c[c.first]));
    const std::string leader = c.leader();
    REQUIRE(c.await<void>(
        [&](auto done) { c[leader]->cluster().move_leader(c.id(c.first), std::move(done)); }));
  }
}

TEST_CASE("slow member: recurring stalls of a disk fail no request and turn no client away") {
  for (const Duration stall : {2s, 6s}) {
    SlowCluster c;
    c.wire.route = [](auto&, auto&, auto&) { return std::optional<Duration>(40ms); };
    for (const std::string& slow : {c.others[0], c.others[0], c.first, c.first}) {
      c[slow].hang_disk(true);
      c.load(c.all, stall);
      c[slow].hang_disk(false);
      c.load(c.all, 4s);
      CHECK(!c.logged(slow, kTurnsAway));
    }
    CHECK(c.all_succeed());
  }
}

TEST_CASE("slow member: a follower with a hung WAL serves until it gets no more entries") {
  for (const bool may_turn_away : {true, false}) {
    SlowCluster c(3, [may_turn_away](Config& config) { config.turn_clients_away = may_turn_away; });
    const std::string slow = c.others[0];
    c[slow].hang_disk(true);
    c.load(c.all, 10s);
    CHECK(c.all_succeed());
    CHECK(!c.logged(slow, kTurnsAway));
    // The leader's window fills up. No client of the follower reads, so only its probe can tell.
    for (int i = 0; i < 2100; ++i, c.world.run_for(1ms)) c.put(c.first, "v");
    c.world.run_for(1500ms);
    CHECK(c.logged(slow, kTurnsAway) == may_turn_away);
    c[slow].hang_disk(false);
    c.world.run_for(1s);
    CHECK(c[slow]->serving_state() != ServingState::kNotServing);
  }
}

TEST_CASE("slow member: a member whose syncs take seconds serves once they prove to finish") {
  SlowCluster c;
  const std::string slow = c.others[0];
  for (int sync = 0; sync < 20; ++sync) {
    c[slow].hang_disk(true);
    c.load(c.all, 2500ms);
    if (sync > 0) CHECK(c[slow]->serving_state() == ServingState::kDegraded);
    c[slow].hang_disk(false);
    c.world.run_for(1ms);
  }
  CHECK(c.all_succeed());
  CHECK(c.tally->slowest < 50ms);
}

TEST_CASE("slow member: a power failure after early applies leaves a consistent directory") {
  SlowCluster c(3, [](Config& config) {
    config.snapshot_count = 20;
    config.snapshot_catchup_entries = 1000;
  });
  const std::string slow = c.others[0];
  c[slow].hang_disk(true);
  c.load(c.all, 3s);
  REQUIRE(c.all_succeed());
  c.power_off(slow);
  c.wire.isolate(PeerCluster::url(slow));
  REQUIRE(c.start(slow));
  CHECK(!c[slow].get("k1"));
  c.wire.heal();
  c.world.run_for(3s);
  CHECK(c.same_hash());
  CHECK(c[slow].get("k" + std::to_string(c.keys)) == "v");
}

TEST_CASE("slow member: a membership change does not wait for the local WAL") {
  SlowCluster c;
  c.settle();
  c[c.others[0]].hang_disk(true);
  c.load(c.all, 200ms);
  CHECK(c.add(c.others[0], "d", true));
}

TEST_CASE("slow member: a removal that a member shows survives a power failure") {
  SlowCluster c(2, [](Config& config) { config.backend_batch_interval = 1h; });
  c.settle();
  const std::string kept = c.first;
  c[kept]->cluster().remove(c.id(c.others[0]), [](const auto&) {});
  REQUIRE(c.run_until([&] { return c[kept]->members()->size() == 1; }));
  c.power_off(kept);
  c.kill(c.others[0]);
  REQUIRE(c.start(kept));
  CHECK(c.run_until([&] { return c.leads(kept); }));
}

TEST_CASE("slow member: the only voter serves no stale read while it lags behind its learner") {
  PeerCluster c(1);
  REQUIRE(c["a"].run_until_ready());
  REQUIRE(c.add("a", "b", true));
  REQUIRE(c.join("b"));
  REQUIRE(c["b"].run_until_ready());
  c["a"].apply_thread().hang(true);
  REQUIRE(*c["b"].put("key", "value"));
  const auto answered = std::make_shared<bool>(false);
  c["a"]->kv().linearizable_read_notify(
      [answered](const Result<>& read) { *answered = read.has_value(); });
  c.world.run_for(500ms);
  CHECK_FALSE(*answered);
  c["a"].apply_thread().hang(false);
  CHECK(c.run_until([&] { return *answered; }));
}

TEST_CASE("slow member: the last voter serves no stale read after the other one has left") {
  SlowCluster c(2);
  c.settle();
  const std::string removed = c.others[0];
  c[c.first].apply_thread().hang(true);
  c[removed]->cluster().remove(c.id(removed), [](const auto&) {});
  c.world.run_for(50ms);
  for (const char* value : {"first", "second", "third", "value"}) {
    REQUIRE(*c[removed].put("key", value));
  }
  const auto seen = std::make_shared<std::vector<std::optional<std::string>>>();
  // The leader applies one job at a time, and a read arrives after each.
  for (int step = 0; step < 10; ++step) {
    c[c.first].apply_thread().hang(false);
    c.world.run_until(
        [&, applied = c[c.first]->maintenance().status().applied] {
          return c[c.first]->maintenance().status().applied > applied;
        },
        10ms);
    c[c.first].apply_thread().hang(true);
    c.world.run_for(10ms);
    c[c.first]->kv().linearizable_read_notify([&c, seen](const Result<>& read) {
      if (read) seen->push_back(c[c.first].get("key"));
    });
  }
  c[c.first].apply_thread().hang(false);
  REQUIRE(c.run_until([&] { return seen->size() == 10; }));
  CHECK(std::ranges::count(*seen, "value") == 10);
}

TEST_CASE("slow member: a promotion that a member shows survives a power failure") {
  SlowCluster c(2, [](Config& config) { config.backend_batch_interval = 1h; });
  c.settle();
  const std::string kept = c.others[0];
  REQUIRE(c.add(c.first, "c", true));
  REQUIRE(c.join("c"));
  REQUIRE(c["c"].run_until_ready());
  c.settle();
  c[c.first]->cluster().promote(c.id("c"), [](const auto&) {});
  REQUIRE(c.run_until([&] {
    const auto members = c[kept]->members();
    return std::ranges::none_of(*members, &Member::is_learner);
  }));
  c.power_off(kept);
  c.kill(c.first);
  c.power_off("c");
  REQUIRE(c.start(kept));
  REQUIRE(c.start("c"));
  CHECK(c.run_until([&] { return c.leads(kept) || c.leads("c"); }));
}

TEST_CASE("slow member: a leader whose database hangs hands over and keeps its clients") {
  SlowCluster c;
  c[c.first].hang_database(true);
  c.load(c.all, 4s);
  CHECK(!c.leads(c.first));
  CHECK(c.all_succeed());
  CHECK(!c.logged(c.first, kTurnsAway));
}

TEST_CASE("slow member: a leader hands over if its hung database cannot send a needed snapshot") {
  SlowCluster c(5, [](Config& config) {
    config.snapshot_count = 10;
    config.snapshot_catchup_entries = 1;
  });
  c.kill(c.others[0]);
  c.kill(c.others[1]);
  c.load({c.first}, 5s);
  REQUIRE(c.all_succeed());
  c.world.run_for(10s);
  c[c.first].hang_database(true);
  c.kill(c.others[2]);
  REQUIRE(c.start(c.others[0]));
  REQUIRE(c.start(c.others[1]));
  c.world.run_for(10s);
  c.load({c.others[3]}, 1s);
  CHECK(c.all_succeed());
  CHECK(!c.leads(c.first));
}

TEST_CASE("slow member: a member that cannot apply turns its clients away") {
  SlowCluster c;
  c[c.others[0]].apply_thread().hang(true);
  c.load({c.first}, 6500ms);
  CHECK(!c.logged(c.others[0], kTurnsAway));
  c.load({c.first}, 1500ms);
  CHECK(c.logged(c.others[0], kTurnsAway));
}

TEST_CASE("slow member: a member that cannot apply right after its start turns its clients away") {
  SlowCluster c;
  c.settle();
  REQUIRE(c.add(c.first, "d", true));
  c.settle();
  // The member must be ready before a tick has seen it catch up.
  REQUIRE(c.join("d", [](Config& config) {
    config.heartbeat_interval = 1s;
    config.election_timeout = 5s;
  }));
  REQUIRE(c["d"].run_until_ready());
  c["d"].apply_thread().hang(true);
  c.load({c.first}, 25s);
  CHECK(c.logged("d", kTurnsAway));
}

// --- FaultyLeaderTransfer
// --------------------------------------------------------------------------------

TEST_CASE(
    "slow member: a starved leader hands over, and keeps the clients that it can still serve") {
  SlowCluster c;
  c.starve({c.first}, 6s);
  CHECK(!c.leads(c.first));
  CHECK(c.elections() == 1);
  CHECK(c[c.first]->serving_state() == ServingState::kDegraded);
  CHECK(c.all_succeed());
  c.load(c.all, 1s);
  CHECK(c[c.first]->serving_state() != ServingState::kNotServing);
}

TEST_CASE("slow member: a distant leader that hands over or stops loses no write") {
  for (const Duration one_way : {15ms, 75ms, 90ms}) {
    for (const Duration phase : {0ms, 100ms}) {
      CAPTURE(one_way.count());
      SlowCluster c;
      c.wire.route = [one_way](auto&, auto&, auto&) { return std::optional(one_way); };
      c.load(c.all, 1030ms + phase);
      c[c.first].hang_disk(true);
      c.load(c.all, 3s);
      c[c.first].hang_disk(false);
      CHECK(c.all_succeed());
      c.world.run_for(5s);
      const std::string leader = c.leader();
      REQUIRE(leader != c.first);
      c.put(c.first, "v");
      c.stop(leader);
      CHECK(c.all_succeed());
    }
  }
}

TEST_CASE("slow member: one broken link causes no election at any compatibility level") {
  for (const CompatLevel level : {CompatLevel::k34, CompatLevel::k37}) {
    SlowCluster c(3, [level](Config& config) { config.compat = level; });
    const std::set<raft::NodeId> ends{c.id(c.first), c.id(c.others[1])};
    c.drop([ends](const raft::Message& m) { return ends.contains(m.from) && ends.contains(m.to); });
    c.world.run_for(10s);
    c.drop([](const raft::Message&) { return false; });
    c.world.run_for(3s);
    CHECK(c.leads(c.first));
    CHECK(c.elections() == 0);
  }
}

TEST_CASE("slow member: leadership stays put when no member is better") {
  SlowCluster c;
  SUBCASE("all disks are slow") { c.load_with_slow_syncs(c.all, 8s); }
  SUBCASE("all members are starved") { c.starve(c.all, 8s); }
  SUBCASE("the other voters are no quorum") {
    c.wire.isolate(PeerCluster::url(c.others[1]));
    c.all = {c.first};
    c.load_with_slow_syncs({c.first}, 8s);
  }
  SUBCASE("the links have a high latency") {
    c.wire.route = [](auto&, auto&, auto&) { return std::optional<Duration>(250ms); };
    c.load(c.all, 8s);
    CHECK(c.logged(c.first, "this member has a local fault"));
  }
  SUBCASE("a large entry takes ten seconds") {
    const MonoTime arrival = c.now() + 10s;
    c.wire.route = [&c, arrival](auto&, auto&, const raft::Message& message) {
      const bool append = message.type == raft::MessageType::kApp;
      return std::optional(std::max<Duration>(append ? arrival - c.now() : 0s, 1ms));
    };
    c.put(c.first, std::string(500'000, 'v'));
    c.world.run_for(12s);
  }
  CHECK(c.leads(c.first));
  CHECK(c.elections() == 0);
  for (const std::string& name : c.all) CHECK(!c.logged(name, kTurnsAway));
}

TEST_CASE("slow member: a single member keeps leading while its disk hangs") {
  SlowCluster c(1);
  c[c.first].hang_disk(true);
  c.load(c.all, 4s);
  CHECK(c.leads(c.first));
  CHECK(!c[c.first].get("k1"));
  c[c.first].hang_disk(false);
  CHECK(c.all_succeed());
}

TEST_CASE("slow member: the handover skips a lagging voter and one that does not take over") {
  SlowCluster c(5);
  const raft::NodeId lagging = c.id(c.others[0]);
  std::vector<raft::NodeId> asked;
  c.drop([&](const raft::Message& message) {
    if (message.type == raft::MessageType::kApp) return message.to == lagging;
    if (message.type != raft::MessageType::kTimeoutNow) return false;
    asked.push_back(message.to);
    return message.to == asked.front();
  });
  c[c.first].hang_disk(true);
  c.load({c.others[1], c.others[2]}, 4s);
  CHECK(!c.leads(c.first));
  CHECK(std::set(asked.begin(), asked.end()).size() == 2);
  CHECK(std::ranges::count(asked, lagging) == 0);
  CHECK(c.all_succeed());
  CHECK(c.tally->slowest < 500ms);
  c.wire.route = nullptr;
}

TEST_CASE("slow member: a member with a fault lets the others campaign first") {
  SlowCluster c(5);
  const std::string slow = c.others[0];
  c[slow].hang_database(true);
  c.load(c.all, 3s);
  c.world.run_for(200ms);
  const auto campaigns = std::make_shared<int>(0);
  c.wire.tap = [campaigns, id = c.id(slow)](const raft::Message& message) {
    using enum raft::MessageType;
    if (message.from == id && (message.type == kVote || message.type == kPreVote)) ++*campaigns;
  };
  for (int round = 0; round < 8; ++round) {
    const std::string leader = c.leader();
    REQUIRE(leader != slow);
    c.kill(leader);
    c.world.run_for(2500ms);
    REQUIRE(c.start(leader));
  }
  CHECK(*campaigns == 0);
}

TEST_CASE("slow member: a leader whose appends do not arrive is replaced") {
  SlowCluster c;
  const raft::NodeId sick = c.id(c.first);
  Duration limit = 4s;
  SUBCASE("large packets are lost") {
    c.drop([sick](const raft::Message& m) { return m.from == sick && bytes_on_wire(m) > 1400; });
  }
  SUBCASE("all appends are lost") {
    c.drop([sick](const auto& m) { return m.from == sick && m.type == raft::MessageType::kApp; });
    limit = 9s;
  }
  c.put(c.first, std::string(3000, 'v'));
  c.world.run_for(limit);
  CHECK(!c.leads(c.first));
  CHECK(c.elections() == 1);
  CHECK(c[c.others[0]].put("after", "v").value());
}

TEST_CASE("slow member: two members with broken links do not pass leadership back and forth") {
  SlowCluster c(5);
  c.load(c.all, 500ms);
  // A leader prefers the successor with the lowest ID.
  std::set<raft::NodeId> ids;
  for (const std::string& name : c.all) ids.insert(c.id(name));
  const auto healthy = std::next(ids.begin(), 2);
  const std::set<raft::NodeId> sick(ids.begin(), healthy);
  if (!sick.contains(c.id(c.first))) {
    REQUIRE(c.await<void>(
        [&](auto done) { c[c.first]->cluster().move_leader(*sick.begin(), std::move(done)); }));
  }
  c.drop([sick](const raft::Message& m) {
    return (sick.contains(m.from) || sick.contains(m.to)) && bytes_on_wire(m) > 1400;
  });
  const auto healthy_member_leads = [&] {
    return std::ranges::any_of(c.all, [&](const std::string& name) {
      return c.leads(name) && !sick.contains(c.id(name));
    });
  };
  for (int second = 0; second < 40 && !healthy_member_leads(); ++second) {
    for (const std::string& name : c.all) c.put(name, std::string(3000, 'v'));
    c.world.run_for(1s);
  }
  CHECK(healthy_member_leads());
}

TEST_CASE("slow member: a follower that receives heartbeats but no entries turns clients away") {
  SlowCluster c;
  c.load(c.all, 500ms);
  const raft::NodeId sick = c.id(c.others[0]);
  c.drop([sick](const auto& m) { return m.to == sick && m.type == raft::MessageType::kApp; });
  c.load(c.all, 8s);
  CHECK(c.logged(c.others[0], kTurnsAway));
  CHECK(c.elections() == 0);
}

// --- Gauges ----------------------------------------------------------------------------------

TEST_CASE("slow member: occasional slow operations are no fault, but sustained ones are") {
  StallGauge gauge(2, 14);
  std::uint64_t finished = 0;
  const auto run = [&](int operations, int ticks_each) {
    for (int i = 0; i < operations * ticks_each; ++i) {
      gauge.sample(true, finished += i % ticks_each == 0 ? 1 : 0);
    }
  };
  for (int i = 0; i < 10; ++i) {
    run(1, 5);
    CHECK(!gauge.is_slow());
    run(10, 1);
  }
  run(3, 5);
  CHECK(gauge.is_slow());
  run(1, 20);  // A new WAL segment takes several of these syncs.
  CHECK(!gauge.is_hung());
  run(30, 1);
  CHECK(gauge.delay() == 0);
  run(1, 15);
  CHECK(gauge.is_hung());
}
