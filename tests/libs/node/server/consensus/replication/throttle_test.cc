#include <doctest/doctest.h>

#include <algorithm>

#include "consensus/replication/append_throttle.h"
#include "peer_cluster.h"
#include "truss/recovery/received_snapshot.h"

/// A member that cannot store entries costs the others nothing. All times are simulated.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

/// A cluster that counts what one follower receives.
struct MeteredCluster : PeerCluster {
  explicit MeteredCluster(bool leader_looks_like_etcd)
      : PeerCluster(3, [](Config& config) {
          config.compat = CompatLevel::k36;
          config.snapshot_catchup_entries = 10;
          config.snapshot_catchup_bytes = 64 << 10;
        }) {
    if (leader_looks_like_etcd) {
      wire.change_message = [](const std::string&, raft::Message& message) {
        if (message.type == raft::MessageType::kHeartbeat) message.log_term = {};
      };
    }
    healthy = leader();
    sick = follower();
    settle();
    wire.tap = [this, to = id(sick)](const raft::Message& message) {
      if (message.to != to) return;
      for (const raft::Entry& entry : message.entries) received_bytes += entry.data.size();
    };
  }
  ~MeteredCluster() { wire.tap = nullptr; }

  void write(int puts, std::size_t value_bytes) {
    for (int i = 0; i < puts; ++i) {
      REQUIRE(*(*this)[healthy].put("key", std::string(value_bytes, 'v')));
    }
  }
  void read_for(Duration time) {
    for (const MonoTime end = world.clock().now() + time; world.clock().now() < end;) {
      REQUIRE((*this)[healthy].read_index());
      world.run_for(20ms);
    }
  }

  std::ptrdiff_t received_databases() {
    const auto names = disk(sick).list("/data/member/snap").value();
    return std::ranges::count_if(names,
                                 [](const auto& name) { return name.ends_with(".snap.db"); });
  }

  std::string healthy;
  std::string sick;
  std::uint64_t received_bytes = 0;
};

}  // namespace

TEST_CASE("throttle: a member with a hung WAL receives no repeated entries and no snapshots") {
  for (const bool etcd : {false, true}) {
    CAPTURE(etcd);
    MeteredCluster c(etcd);
    for (int occurrence = 1; occurrence <= 2; ++occurrence) {
      c[c.sick].hang_disk(true);
      c.write(1, 1);
      c.world.run_for(8s);
      c.wire.break_off(PeerCluster::url(c.healthy), c.id(c.sick));
      c.received_bytes = 0;
      const int snapshots = c.wire.counts().snapshots_begun;
      for (int round = 0; round < 3; ++round) {
        c.write(150, 100);
        c.read_for(2s);
        c.world.run_for(31s);
      }
      CHECK(c.received_bytes < 1000);
      CHECK(c.wire.counts().snapshots_begun == snapshots);
      c[c.sick].hang_disk(false);
      CHECK(c.run_until([&] { return c.same_hash(); }));
    }
  }
}

TEST_CASE("throttle: a member with a hung WAL still counts toward the quorum of a read") {
  MeteredCluster c(false);
  c[c.sick].hang_disk(true);
  c.write(1, 1);
  for (const char* name : {"a", "b", "c"}) {
    if (name != c.healthy && name != c.sick) c.kill(name);
  }
  c.read_for(5s);
  c[c.sick].hang_disk(false);
}

TEST_CASE("throttle: reads do not multiply the entries that a lagging member receives") {
  MeteredCluster c(false);
  c.wire.route = [sick = c.id(c.sick)](auto&, auto&, const raft::Message& message) {
    const bool slow = message.to == sick && message.type == raft::MessageType::kApp;
    return std::optional<Duration>(slow ? 2s : 1ms);
  };
  c.wire.break_off(PeerCluster::url(c.healthy), c.id(c.sick));
  c.write(1, 1000);
  for (int read = 0; read < 400; ++read) REQUIRE(c[c.healthy].read_index());
  CHECK(c.received_bytes < 25'000);
}

TEST_CASE("throttle: an etcd leader repeats no entries while the follower syncs them") {
  MeteredCluster c(true);
  c[c.sick].hang_disk(true);
  c.write(1, 1000);
  c.wire.break_off(PeerCluster::url(c.healthy), c.id(c.sick));
  c.world.run_for(10ms);
  c.received_bytes = 0;
  c.read_for(500ms);  // too short for the WAL to count as hung
  CHECK(c.received_bytes == 0);
  c[c.sick].hang_disk(false);
  CHECK(c.run_until([&] { return c.same_hash(); }));
}

TEST_CASE("throttle: a Truss leader repeats entries at most once while the follower syncs them") {
  MeteredCluster c(false);
  for (int occurrence = 1; occurrence <= 2; ++occurrence) {
    c[c.sick].hang_disk(true);
    c.write(1, 1000);
    c.wire.break_off(PeerCluster::url(c.healthy), c.id(c.sick));
    c.world.run_for(10ms);
    c.received_bytes = 0;
    c.read_for(500ms);  // too short for the WAL to count as hung
    CHECK(c.received_bytes < 2000);
    c[c.sick].hang_disk(false);
    CHECK(c.run_until([&] { return c.same_hash(); }));
    c.world.run_for(1s);
  }
}

TEST_CASE("throttle: heartbeats that queued up during a pause cause one repeat") {
  for (const bool etcd : {false, true}) {
    CAPTURE(etcd);
    MeteredCluster c(etcd);
    c[c.sick].pause(true);
    c.wire.route = [sick = c.id(c.sick)](auto&, auto&, const raft::Message& message) {
      const bool lost = message.to == sick && message.type == raft::MessageType::kApp;
      return lost ? std::nullopt : std::optional<Duration>(1ms);
    };
    c.write(1, 1000);
    c.wire.break_off(PeerCluster::url(c.healthy), c.id(c.sick));
    c.read_for(600ms);
    c.wire.route = nullptr;
    c.received_bytes = 0;
    c[c.sick].pause(false);
    CHECK(c.run_until([&] { return c.same_hash(); }));
    CHECK(c.received_bytes < 3000);
  }
}

TEST_CASE("throttle: an etcd leader gets its reads confirmed as soon as the follower has synced") {
  MeteredCluster c(true);
  for (const char* name : {"a", "b", "c"}) {
    if (name != c.healthy && name != c.sick) c.kill(name);
  }
  const MonoTime start = c.world.clock().now();
  for (int round = 0; round < 10; ++round) {
    c[c.healthy]->kv().linearizable_read_notify([](const Result<>&) {});
    c.write(1, 1);
    REQUIRE(c[c.healthy].read_index());
  }
  CHECK(c.world.clock().now() - start < 5 * c.config(c.healthy).heartbeat_interval);
}

TEST_CASE("throttle: an etcd leader gets a response to every heartbeat that waited for a sync") {
  MeteredCluster c(true);
  int unanswered = 0;
  c.wire.route = [&, sick = c.id(c.sick)](auto&, auto&, const raft::Message& message) {
    unanswered += message.to == sick && message.type == raft::MessageType::kHeartbeat ? 1 : 0;
    unanswered -= message.from == sick && message.type == raft::MessageType::kHeartbeatResp ? 1 : 0;
    return std::optional<Duration>(1ms);
  };
  c[c.sick].hang_disk(true);
  c.write(1, 1000);
  c.read_for(400ms);
  CHECK(unanswered > 10);
  c[c.sick].hang_disk(false);
  c.world.run_for(150ms);
  CHECK(unanswered <= 1);  // A periodic heartbeat may be on its way.
  c.wire.route = nullptr;
}

TEST_CASE("throttle: an etcd leader that has fallen silent gets no late response") {
  MeteredCluster c(true);
  c[c.sick].hang_disk(true);
  c.write(1, 1000);
  c.read_for(100ms);
  int responses = 0;
  bool silent = true;
  c.wire.route = [&, sick = c.id(c.sick)](auto&, auto&, const raft::Message& message) {
    responses += message.from == sick && message.type == raft::MessageType::kHeartbeatResp ? 1 : 0;
    return silent && message.to == sick ? std::nullopt : std::optional<Duration>(1ms);
  };
  c.world.run_for(400ms);
  c[c.sick].hang_disk(false);
  c.world.run_for(100ms);
  CHECK(responses == 0);
  // A delayed message from one of its earlier terms is no sign of life.
  c.wire.change_message = [sick = c.id(c.sick)](const std::string&, raft::Message& message) {
    if (message.to != sick) return;
    message.type = raft::MessageType::kApp;
    message.term = raft::Term(1);
  };
  silent = false;
  c.world.run_for(150ms);
  CHECK(responses == 0);
  c.wire.route = nullptr;
}

TEST_CASE("throttle: a response to an etcd leader waits for one sync, and not for the next") {
  MeteredCluster c(true);
  c[c.sick].hang_disk(true);
  c.write(1, 1000);
  c.read_for(100ms);
  int responses = 0;
  bool passes_entries = false;
  c.wire.route = [&, sick = c.id(c.sick)](auto&, auto&, const raft::Message& message) {
    responses += message.from == sick && message.type == raft::MessageType::kHeartbeatResp ? 1 : 0;
    const bool passes = passes_entries && message.type == raft::MessageType::kApp;
    return message.to == sick && !passes ? std::nullopt : std::optional<Duration>(1ms);
  };
  c.world.run_for(250ms);
  c[c.sick].hang_disk(false);
  c.world.run_for(10ms);
  REQUIRE(responses == 0);
  passes_entries = true;
  c[c.sick].hang_disk(true);
  c.write(1, 1000);
  c.world.run_for(10ms);
  CHECK(responses > 0);
  c[c.sick].hang_disk(false);
  c.wire.route = nullptr;
}

TEST_CASE("throttle: a member that cannot apply stops taking entries, and catches up later") {
  MeteredCluster c(false);
  c[c.sick].apply_thread().hang(true);
  c.write(100, 10'000);
  c.world.run_for(1s);
  const std::uint64_t limit = c.config(c.sick).max_backlog_bytes();
  CHECK(c[c.sick]->maintenance().counters().raft_queued_bytes > limit / 2);
  CHECK(c[c.sick]->maintenance().counters().raft_queued_bytes < limit + 30'000);
  c[c.sick].apply_thread().hang(false);
  CHECK(c.run_until([&] { return c.same_hash(); }));
}

TEST_CASE("throttle: databases that raft never accepted do not pile up") {
  MeteredCluster c(false);
  for (int crash = 0; crash < 4; ++crash) {
    c.kill(c.sick);
    c.write(150, 100);
    c.world.run_for(70s);
    REQUIRE(c.start(c.sick));
    c[c.sick].hang_disk(true);
    const int delivered = c.wire.counts().snapshots_delivered;
    REQUIRE(c.run_until([&] { return c.wire.counts().snapshots_delivered > delivered; }));
    CHECK(c.received_databases() == 1);
  }
  c[c.sick].hang_disk(false);
  CHECK(c.run_until([&] { return c.same_hash(); }));
}

TEST_CASE("throttle: a start removes the superseded databases that a crash has left") {
  MeteredCluster c(false);
  for (std::uint64_t index = 1000; index < 1003; ++index) {
    const auto receiver = c.transport(c.sick).receive_database().value();
    REQUIRE(receiver->write("a database"));
    REQUIRE(receiver->finish(raft::Index(index)));
  }
  c.kill(c.sick);
  REQUIRE(c.start(c.sick));
  CHECK(c.received_databases() == 1);
  CHECK(exists(c.disk(c.sick), received_db_path("/data/member/snap", raft::Index(1002))));
}

TEST_CASE("throttle: databases that wait for their validation do not pile up") {
  MeteredCluster c(false);
  c[c.sick].snapshot_thread().hang(true);
  int refused = 0;
  for (std::uint64_t index = 1000; index < 1005; ++index) {
    raft::Message message;
    message.type = raft::MessageType::kSnap;
    message.term = c[c.sick]->term();
    message.snapshot.metadata.index = raft::Index(index);
    const auto receiver = c.transport(c.sick).receive_database().value();
    REQUIRE(receiver->write("not a database"));
    REQUIRE(receiver->finish(raft::Index(index)));
    c.transport(c.sick).local().receive_snapshot(
        message, received_db_path("/data/member/snap", raft::Index(index)),
        [&](const Result<>& fit) { refused += fit ? 0 : 1; });
    CHECK(c.received_databases() == 1);
  }
  c[c.sick].snapshot_thread().hang(false);
  CHECK(c.run_until([&] { return refused == 5; }));
  CHECK(c.received_databases() == 0);
}

TEST_CASE("throttle: the pause after refused entries doubles up to two election timeouts") {
  AppendThrottle throttle(100ms, 1s);
  std::vector<std::int64_t> invited_ms;
  for (Duration time{}; time < 8s; time += 10ms) {
    if (throttle.respond(MonoTime() + time, false) != AppendThrottle::Response::kInvite) continue;
    invited_ms.push_back(time / 1ms);
    throttle.record_refused();
  }
  CHECK(invited_ms == std::vector<std::int64_t>{0, 50, 150, 350, 750, 1550, 3150, 5150, 7150});
  throttle.record_space();
  CHECK(throttle.respond(MonoTime() + 8s, true) == AppendThrottle::Response::kDecline);
  CHECK(throttle.respond(MonoTime() + 8s, false) == AppendThrottle::Response::kInvite);
  CHECK(throttle.respond(MonoTime() + 8s, false) == AppendThrottle::Response::kTooSoon);
}

}  // namespace truss::server::testing
