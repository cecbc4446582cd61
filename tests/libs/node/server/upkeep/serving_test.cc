#include <doctest/doctest.h>

#include <algorithm>

#include "consensus/failover/fault_detector.h"
#include "sim_member.h"
#include "upkeep/serving_monitor.h"
#include "wire_queries.h"

/// The serving state of one member, given its reported faults and the responses of its peers.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

/// Completes linearizable reads only while the member is said to be up to date.
class LaggingKv final : public Kv {
 public:
  void propose(Op, ByteView, const auth::AuthInfo&, ApplyCallback&&, const Requester&) override {}
  void linearizable_read_notify(DoneCallback done) override {
    done(up_to_date ? Result<>() : fail(Code::kUnavailable, "timed out"));
  }

  bool up_to_date = true;
};

/// Member 1 of a cluster whose other members are healthy unless a test says otherwise.
struct ServingRig {
  explicit ServingRig(std::uint64_t size = 3, std::uint64_t learner = 0) {
    std::vector<Member> members;
    for (std::uint64_t id = 1; id <= size; ++id) {
      members.push_back({raft::NodeId(id), {url(id)}, id == learner});
      set_peer(id, Condition::kHealthy);
    }
    member.membership.show(members);
    monitor.on_change([this](ServingState state) { states.push_back(state); });
    world.run_for(1s);
  }
  ~ServingRig() {
    executor->stop();
    queries.stop();
  }
  ServingRig(const ServingRig&) = delete;
  ServingRig& operator=(const ServingRig&) = delete;

  static std::string url(std::uint64_t id) { return "http://m" + std::to_string(id) + ":1"; }
  void set_peer(std::uint64_t id, Condition condition, Duration delay = {}, bool full = false) {
    wire.fake(url(id), {{}, {"3.6.0", "3.6.0", {}, full, condition, delay}});
  }
  /// The WAL has hung for a request timeout, and reads begin to wait. They count after 600 ms.
  void hang() {
    kv.up_to_date = false;
    health.report(Fault::kSlowWal, Condition::kFailing, {.delay = 7s});
  }
  void heal() {
    kv.up_to_date = true;
    health.clear(Fault::kSlowWal);
  }
  ServingState state_after(Duration time) {
    world.run_for(time);
    return health.state();
  }
  std::ptrdiff_t dismissals() const {
    return std::ranges::count(states, ServingState::kNotServing);
  }
  std::ptrdiff_t lines_with(std::string_view text) const {
    return std::ranges::count_if(logger.lines(), [text](const std::string& line) {
      return line.find(text) != std::string::npos;
    });
  }

  SimRuntime world{1};
  SimFileSystem disk;
  SeededRandom random{1};
  MemoryLogger logger;
  NullTransport transport;
  Wire wire{world};
  WireQueries queries{wire, url(1)};
  ThisMember member{Config(),
                    {world, disk, random, logger, world.process(), transport, queries},
                    raft::NodeId(1),
                    ClusterId(7),
                    CompatLevel::k36};
  Health& health = member.health;
  LaggingKv kv;
  std::unique_ptr<Executor> executor = world.make_executor("serving");
  ServingMonitor monitor{member, *executor, kv};
  std::vector<ServingState> states;
};

TEST_CASE("serving: a member without a fault asks its peers nothing") {
  ServingRig rig;
  rig.health.report(Fault::kSlowWal, Condition::kHealthy, {.delay = 5ms});
  CHECK(rig.state_after(1min) == ServingState::kServing);
  CHECK(rig.wire.questions == 0);
}

TEST_CASE("serving: a failing member turns clients away, and returns only when it has caught up") {
  ServingRig rig;
  rig.hang();
  CHECK(rig.state_after(1s) == ServingState::kNotServing);
  rig.health.clear(Fault::kSlowWal);
  CHECK(rig.state_after(1min) == ServingState::kNotServing);
  CHECK(rig.health.condition() == Condition::kFailing);
  rig.kv.up_to_date = true;
  CHECK(rig.state_after(1s) == ServingState::kServing);
  const std::uint64_t questions = rig.wire.questions;
  rig.world.run_for(1min);
  CHECK(rig.wire.questions == questions);
  CHECK(rig.health.facts().peers.empty());
}

TEST_CASE("serving: clients return as soon as a first fault has ended, but leadership does not") {
  ServingRig rig;
  rig.hang();
  REQUIRE(rig.state_after(10s) == ServingState::kNotServing);
  rig.heal();
  CHECK(rig.state_after(250ms) == ServingState::kDegraded);
  CHECK(rig.state_after(3s) == ServingState::kServing);
}

TEST_CASE("serving: a fault that returns before the clients do is not held for longer") {
  ServingRig rig;
  rig.kv.up_to_date = false;
  for (int round = 0; round < 3; ++round) {
    rig.world.run_for(4s);
    rig.health.report(Fault::kSlowLink, Condition::kFailing, {7s, raft::NodeId(2)});
    REQUIRE(rig.state_after(1s) == ServingState::kNotServing);
    rig.health.clear(Fault::kSlowLink);
  }
  rig.kv.up_to_date = true;
  CHECK(rig.state_after(250ms) == ServingState::kDegraded);
}

TEST_CASE("serving: a fault that is more than a delay is announced although the state stays") {
  ServingRig rig;
  rig.hang();
  REQUIRE(rig.state_after(1s) == ServingState::kNotServing);
  CHECK(is_merely_late(rig.health.status()));
  rig.health.report(Fault::kCorruption, Condition::kFailing);
  rig.world.run_for(1s);
  CHECK(!is_merely_late(rig.health.status()));
  CHECK(rig.dismissals() == 2);
}

TEST_CASE("serving: a degraded member keeps its clients and knows the healthier voters") {
  ServingRig rig(4, 4);
  rig.set_peer(3, Condition::kDegraded, 500ms);
  rig.health.report(Fault::kSlowWal, Condition::kDegraded, {.delay = 500ms});
  CHECK(rig.state_after(10ms) == ServingState::kDegraded);
  const std::vector<PeerHealth> successors = rig.health.verdict().leadership.successors;
  REQUIRE(successors.size() == 1);
  CHECK(successors.front().id == raft::NodeId(2));
  CHECK(rig.state_after(1min) == ServingState::kDegraded);
}

TEST_CASE("serving: a failing member keeps its clients unless a majority is clearly better off") {
  std::uint64_t size = 3;
  std::uint64_t learner = 0;
  std::function<void(ServingRig&)> spoil = [](ServingRig&) {};
  SUBCASE("it is the only member") { size = 1; }
  SUBCASE("it is one of two") { size = 2; }
  SUBCASE("one of the others is a learner") { learner = 3; }
  SUBCASE("a peer is failing") {
    spoil = [](ServingRig& rig) { rig.set_peer(2, Condition::kFailing); };
  }
  SUBCASE("a peer is nearly as slow") {
    spoil = [](ServingRig& rig) { rig.set_peer(2, Condition::kHealthy, 2800ms); };
  }
  SUBCASE("waits for the CPU, which the peers have too, can explain the delay") {
    spoil = [](ServingRig& rig) {
      rig.set_peer(2, Condition::kHealthy, 700ms);
      rig.health.report(Fault::kCpuStarved, Condition::kHealthy, {.delay = 700ms});
    };
  }
  SUBCASE("a peer is unreachable") {
    spoil = [](ServingRig& rig) { rig.wire.isolate(ServingRig::url(2)); };
  }
  ServingRig rig(size, learner);
  spoil(rig);
  rig.hang();
  CHECK(rig.state_after(1min) == ServingState::kDegraded);
  CHECK(rig.dismissals() == 0);
}

TEST_CASE("serving: a fault that reaches the peers a moment later turns nobody away") {
  ServingRig rig;
  rig.hang();
  rig.world.run_for(750ms);
  rig.set_peer(2, Condition::kFailing, 1s);
  rig.world.run_for(1min);
  CHECK(rig.dismissals() == 0);
}

TEST_CASE("serving: a silent peer does not delay the decision of a cluster of five") {
  ServingRig rig(5);
  rig.wire.connects = [](const std::string&, const std::string& to, bool) {
    return to != ServingRig::url(2);
  };
  rig.hang();
  CHECK(rig.state_after(1s) == ServingState::kNotServing);
}

TEST_CASE("serving: a failing member takes clients back while the healthy majority is gone") {
  ServingRig rig;
  rig.hang();
  REQUIRE(rig.state_after(1s) == ServingState::kNotServing);
  rig.wire.isolate(ServingRig::url(2));
  CHECK(rig.state_after(1s) == ServingState::kNotServing);
  CHECK(rig.state_after(3s) == ServingState::kDegraded);
  rig.wire.heal();
  CHECK(rig.state_after(1s) == ServingState::kNotServing);
}

TEST_CASE("serving: clients return at once after every stall") {
  ServingRig rig;
  for (int round = 0; round < 10; ++round) {
    rig.hang();
    CHECK(rig.state_after(2s) == ServingState::kNotServing);
    rig.heal();
    CHECK(rig.state_after(250ms) == ServingState::kDegraded);
    rig.world.run_for(5s);
  }
}

TEST_CASE("serving: a disk that keeps filling up does not make the member flap") {
  ServingRig rig;
  for (int round = 0; round < 30; ++round) {
    rig.health.report(Fault::kDiskFull, Condition::kFailing);
    rig.world.run_for(1s);
    rig.health.clear(Fault::kDiskFull);
    rig.world.run_for(9s);
  }
  // The third hold, of 12 s, bridges the quiet periods.
  CHECK(rig.lines_with("turning clients away") == 3);
  CHECK(rig.state_after(1min) == ServingState::kServing);
}

/// Three stalls, each of which first degrades the member. The last one has just ended.
void stall_three_times(ServingRig& rig) {
  for (const Duration pause : {0s, 4s, 7s}) {
    REQUIRE(rig.state_after(pause) == ServingState::kServing);
    rig.health.report(Fault::kSlowWal, Condition::kDegraded, {.delay = 500ms});
    rig.world.run_for(100ms);
    rig.hang();
    rig.world.run_for(1s);
    rig.heal();
  }
}

TEST_CASE("serving: a fault that returns and then gets worse doubles its hold once") {
  ServingRig rig;
  stall_three_times(rig);
  CHECK(rig.state_after(11s) == ServingState::kDegraded);
  CHECK(rig.state_after(2s) == ServingState::kServing);
}

TEST_CASE("serving: an extended hold ends when a failing peer needs this member for a majority") {
  ServingRig rig;
  stall_three_times(rig);
  rig.set_peer(2, Condition::kFailing, 1s);
  rig.world.run_for(2s);
  CHECK(rig.health.condition() == Condition::kFailing);
  CHECK(rig.state_after(2s) == ServingState::kServing);
  CHECK(rig.health.condition() == Condition::kHealthy);
  CHECK(rig.health.delay() == Duration{});
}

TEST_CASE("serving: a member that was slow returns sooner if a full peer needs it") {
  ServingRig rig;
  stall_three_times(rig);
  rig.set_peer(2, Condition::kFailing, {}, true);
  CHECK(rig.state_after(900ms) == ServingState::kDegraded);
  CHECK(rig.state_after(700ms) == ServingState::kServing);
}

TEST_CASE("serving: an extended hold stays while the others are a majority without this member") {
  ServingRig rig(5);
  stall_three_times(rig);
  rig.set_peer(2, Condition::kFailing, {}, true);
  CHECK(rig.state_after(11s) == ServingState::kDegraded);
}

TEST_CASE("serving: the log names a fault once when it begins and once when it ends") {
  ServingRig rig;
  for (int i = 0; i < 100; ++i) {
    rig.health.report(Fault::kSlowLink, Condition::kDegraded, {700ms, raft::NodeId(0xab)});
    rig.world.run_for(100ms);
    rig.health.clear(Fault::kSlowLink);
  }
  CHECK(rig.logger.lines().size() == 1);
  CHECK(rig.state_after(4s) == ServingState::kServing);
  CHECK(rig.logger.lines().size() == 2);
  CHECK(rig.lines_with("slow link to member ab (delay of 700ms)") == 2);
}

TEST_CASE("serving: entries that a full disk has kept out are not blamed on the network") {
  for (const bool was_full : {false, true}) {
    ServingRig rig;
    const mvcc::BackendMetrics metrics;
    const UnsyncedAppends unsynced{};
    FaultDetector detector(rig.member, {*rig.executor, metrics});
    const auto run = [&](int ticks, std::uint64_t cluster_commit) {
      for (int i = 0; i < ticks; ++i) {
        detector.tick({Duration{}, unsynced, raft::Index(cluster_commit), true});
        rig.world.run_for(100ms);
      }
    };
    run(1, 1);
    rig.member.status.committed = 1;
    rig.member.status.applied = 1;
    run(1, 1);
    if (was_full) rig.health.report(Fault::kDiskFull, Condition::kFailing);
    rig.member.status.appends_paused = was_full;
    run(50, 9);
    rig.health.clear(Fault::kDiskFull);
    rig.member.status.appends_paused = false;
    run(50, 9);
    CHECK((detector.missing_entries_for() == 0) == was_full);
    CHECK(rig.health.has(Fault::kApplyBacklog) == was_full);
  }
}

TEST_CASE("serving: a full member learns whether a majority has space") {
  ServingRig rig;
  rig.health.report(Fault::kDiskFull, Condition::kFailing);
  CHECK_FALSE(rig.health.verdict().writes.others_have_space.has_value());
  rig.world.run_for(10ms);
  CHECK(rig.health.verdict().writes.others_have_space == std::optional(true));
  rig.set_peer(3, Condition::kFailing, {}, true);
  rig.world.run_for(1s);
  CHECK(rig.health.verdict().writes.others_have_space == std::optional(false));
}

TEST_CASE("serving: a healthy member polls its peers only while a disk alarm is active") {
  ServingRig rig;
  rig.health.record_disk_alarm(true);
  CHECK(rig.state_after(10ms) == ServingState::kServing);
  CHECK(rig.health.verdict().writes.alarms.has_value());
  rig.health.record_disk_alarm(false);
  rig.world.run_for(1s);
  const std::uint64_t questions = rig.wire.questions;
  rig.world.run_for(1min);
  CHECK(rig.wire.questions == questions);
}

// --- Load and faults -------------------------------------------------------------------------

/// A member whose detector sees the work that a test describes.
struct LoadRig : ServingRig {
  LoadRig() { health.record_ready(); }
  ~LoadRig() { backend->stop(); }

  void tick(int count = 1, Duration lateness = {}) {
    for (int i = 0; i < count; ++i) {
      world.run_for(100ms + lateness);
      detector.tick({lateness, unsynced, {}, true});
    }
  }
  void append(std::size_t mebibytes) {
    raft::Entry entry;
    entry.data = mebibyte;
    unsynced.add(std::vector(mebibytes, entry));
  }
  void sync() {
    member.status.wal_bytes += unsynced.bytes();
    while (!unsynced.empty()) unsynced.finish_oldest();
  }
  /// Applies one entry of a long backlog, after `ticks` of which `work` was spent on that entry.
  void apply(int ticks, Duration work) {
    member.status.committed = 1000;
    tick(ticks);
    member.status.apply_times.add(0, true, work);
    ++member.status.applied;
  }
  bool had_fault() const { return lines_with("has a local fault") > 0; }

  const SharedBytes mebibyte =
      SharedBytes::build(1 << 20, [](char* p) { std::fill_n(p, 1 << 20, 'v'); });
  mvcc::BackendMetrics metrics;
  UnsyncedAppends unsynced{Config().max_unsynced_bytes};
  std::unique_ptr<Executor> backend = world.make_executor("backend");
  FaultDetector detector{member, {*backend, metrics}};
};

TEST_CASE("load: long syncs are a fault only if they store little") {
  for (const std::size_t mebibytes : {1, 65}) {
    LoadRig rig;
    for (int batch = 0; batch < 10; ++batch) {
      rig.append(mebibytes);
      rig.tick(16);
      rig.sync();
    }
    CHECK(rig.had_fault() == (mebibytes == 1));
    CHECK(rig.health.delay() >= 1500ms);
  }
}

TEST_CASE("load: a flood does not hide a hung WAL") {
  LoadRig rig;
  int ticks = 15;
  SUBCASE("the flood piles up behind the sync") { rig.append(1); }
  SUBCASE("the flood was queued before the sync") {
    for (int i = 0; i < 64; ++i) rig.append(1);
  }
  SUBCASE("a single append has the largest size that counts") {
    rig.append(200);
    ticks = 41;
  }
  for (int i = 0; i < ticks; ++i) {
    CHECK(!rig.detector.wal_is_hung());
    rig.append(8);
    rig.tick();
  }
  CHECK(rig.detector.wal_is_hung());
  CHECK(rig.health.condition() == Condition::kFailing);
}

TEST_CASE("load: late ticks are a fault only if the member stores little") {
  for (const std::uint64_t mebibytes : {1, 20}) {
    LoadRig rig;
    for (int i = 0; i < 20; ++i) {
      rig.member.status.wal_bytes += mebibytes << 20;
      rig.tick(1, 300ms);
    }
    CHECK(rig.health.has(Fault::kCpuStarved) == (mebibytes == 1));
  }
}

TEST_CASE("load: a backlog is a fault unless work explains it") {
  LoadRig rig;
  SUBCASE("the entries are expensive, until requests time out") {
    for (int i = 0; i < 13; ++i) rig.apply(5, 450ms);
    CHECK(!rig.had_fault());
    for (int i = 0; i < 2; ++i) rig.apply(5, 450ms);
  }
  SUBCASE("the entries are large, until the thread hangs") {
    for (int i = 0; i < 6; ++i) {
      rig.member.status.wal_bytes += 64 << 20;
      rig.apply(5, 1ms);
    }
    rig.member.status.wal_bytes += 64 << 20;
    rig.tick(30);
    CHECK(!rig.health.has(Fault::kApplyBacklog));
    rig.tick();
  }
  SUBCASE("the thread rarely runs") {
    for (int i = 0; i < 6; ++i) rig.apply(5, 1ms);
    rig.tick();
  }
  CHECK(rig.health.has(Fault::kApplyBacklog));
}

}  // namespace
}  // namespace truss::server::testing
