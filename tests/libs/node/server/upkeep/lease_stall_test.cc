#include <doctest/doctest.h>

#include "consensus/failover/lease_handover.h"
#include "peer_cluster.h"

/// A lease does not expire because the leader could not process its renewals, and a lease that
/// nobody renews still expires. All times are simulated.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kRenewedLease = 1;
constexpr std::int64_t kIdleLease = 2;

/// A cluster with two leases of 5 s that have just been granted.
struct LeasedCluster : PeerCluster {
  explicit LeasedCluster(std::size_t size = 3)
      : PeerCluster(size), first(leader()), other(size > 1 ? follower() : first) {
    settle();
    for (const std::int64_t id : {kRenewedLease, kIdleLease}) {
      REQUIRE(await<ApplyResponse>(
          [&](auto done) { (*this)[first]->leases().grant(id, 5, std::move(done)); }));
    }
    world.run_for(10ms);
  }
  bool has(std::int64_t id) { return (*this)[other]->lessor().contains(lease::LeaseId{id}); }
  std::int64_t renew(const std::string& at) {
    const auto ask = [&](auto done) {
      (*this)[at]->leases().renew(kRenewedLease, std::move(done));
    };
    return await<std::int64_t>(ask).value_or(-1);
  }
  void transfer(const std::string& from, const std::string& to) {
    REQUIRE(await<void>(
        [&](auto done) { (*this)[from]->cluster().move_leader(id(to), std::move(done)); }));
  }
  /// Resets the first leader's connections, as a firewall does.
  void cut_off_leader() {
    wire.isolate(url(first));
    for (const char* name : {"a", "b", "c"}) wire.report_down(url(name), url(first));
  }
  /// Runs until the lease has expired, and returns the time since `start`.
  Duration lifetime(std::int64_t lease, MonoTime start) {
    REQUIRE(run_until([&] { return !has(lease); }));
    return world.clock().now() - start;
  }
  void pause_all(Duration time) {
    const auto members = (*this)[first]->members();
    for (const Member& member : *members) (*this)[member.name].pause(true);
    world.run_for(time);
    for (const Member& member : *members) (*this)[member.name].pause(false);
  }

  const std::string first;
  const std::string other;
};

}  // namespace

TEST_CASE("a pause of the whole cluster does not count toward a TTL") {
  for (const std::size_t size : {1, 3}) {
    LeasedCluster cluster(size);
    for (int pause = 0; pause < 2; ++pause) {
      cluster.pause_all(30s);
      cluster.world.run_for(2s);
      CHECK(cluster.has(kIdleLease));
      CHECK(cluster.renew(cluster.other) == 5);
    }
    cluster.world.run_for(2s);
    CHECK(!cluster.has(kIdleLease));
    CHECK(cluster.has(kRenewedLease));
  }
}

TEST_CASE("a lease that is renewed late in a series of pauses is credited with the next three") {
  LeasedCluster cluster(1);
  const auto pause_repeatedly = [&](int pauses) {
    for (int pause = 0; pause < pauses; ++pause) {
      cluster.pause_all(30s);
      cluster.world.run_for(300ms);
    }
  };
  for (int round = 0; round < 2; ++round) {
    pause_repeatedly(3);
    REQUIRE(cluster.renew(cluster.first) == 5);
  }
  pause_repeatedly(3);
  cluster.world.run_for(3s);
  CHECK(cluster.has(kRenewedLease));
  CHECK(!cluster.has(kIdleLease));
  CHECK(cluster.lifetime(kRenewedLease, cluster.world.clock().now()) < 3s);
}

TEST_CASE("leases expire on a leader that is permanently starved, unless they are renewed") {
  for (const auto& [stopped, rounds] : {std::pair{450ms, 12}, {900ms, 7}, {2000ms, 7}}) {
    const auto stopped_ms = stopped.count();
    CAPTURE(stopped_ms);
    LeasedCluster cluster(1);
    for (int round = 0; round < rounds; ++round) {
      cluster.pause_all(stopped);
      cluster.world.run_for(stopped / 9);
      REQUIRE(cluster.renew(cluster.first) == 5);
    }
    CHECK(!cluster.has(kIdleLease));
  }
}

TEST_CASE("a leader whose apply loop hangs renews and expires leases") {
  LeasedCluster cluster;
  cluster[cluster.first].apply_thread().hang(true);
  REQUIRE(*cluster[cluster.other].put("unapplied", "v"));
  for (int second = 0; second < 12; ++second) {
    REQUIRE(cluster.renew(second % 2 == 0 ? cluster.other : cluster.first) == 5);
    cluster.world.run_for(1s);
  }
  CHECK(cluster.has(kRenewedLease));
  CHECK(!cluster.has(kIdleLease));
}

TEST_CASE("a leader does not renew a lease whose revocation it has yet to apply") {
  LeasedCluster cluster;
  REQUIRE(cluster.renew(cluster.first) == 5);
  cluster[cluster.first].apply_thread().hang(true);
  REQUIRE(cluster.await<ApplyResponse>(
      [&](auto done) { cluster[cluster.other]->leases().revoke(kRenewedLease, std::move(done)); }));
  cluster.wire.after(300ms, [&] { cluster[cluster.first].apply_thread().hang(false); });
  CHECK(cluster.renew(cluster.first) == 0);
}

TEST_CASE("a renewal that was forwarded to a silent leader goes to its successor") {
  LeasedCluster cluster;
  const std::string silent = PeerCluster::url(cluster.first);
  cluster.wire.connects = [&](const std::string&, const std::string& to, bool) {
    return to != silent;
  };
  cluster[cluster.first].pause(true);
  const MonoTime asked = cluster.world.clock().now();
  CHECK(cluster.renew(cluster.other) == 5);
  CHECK(cluster.world.clock().now() - asked < 3s);
}

TEST_CASE("a leader sees a revocation that raft holds back behind a large backlog") {
  LeasedCluster cluster;
  cluster[cluster.first].apply_thread().hang(true);
  for (int i = 0; i < 6; ++i) REQUIRE(*cluster[cluster.other].put("k", std::string(1 << 20, 'v')));
  REQUIRE(cluster.await<ApplyResponse>(
      [&](auto done) { cluster[cluster.other]->leases().revoke(kRenewedLease, std::move(done)); }));
  cluster.wire.after(300ms, [&] { cluster[cluster.first].apply_thread().hang(false); });
  CHECK(cluster.renew(cluster.first) == 0);
}

TEST_CASE("a leader that was just replaced does not confirm a lease that its successor revoked") {
  LeasedCluster cluster;
  REQUIRE(cluster.renew(cluster.first) == 5);
  cluster.cut_off_leader();
  REQUIRE(cluster.await<ApplyResponse>(
      [&](auto done) { cluster[cluster.other]->leases().revoke(kRenewedLease, std::move(done)); }));
  REQUIRE(cluster[cluster.first]->maintenance().status().is_leader);
  SUBCASE("in a renewal") { CHECK(cluster.renew(cluster.first) <= 0); }
  SUBCASE("in a lookup") {
    CHECK_FALSE(cluster.await<lease::LeaseInfo>([&](auto done) {
      cluster[cluster.first]->leases().time_to_live(kRenewedLease, false, std::move(done));
    }));
  }
  cluster.kill(cluster.first);
}

TEST_CASE("a lease outlives the renewals that a replaced etcd leader can still confirm") {
  LeasedCluster cluster;
  cluster.wire.change_message = [](const std::string&, raft::Message& message) {
    if (message.type == raft::MessageType::kHeartbeat) message.log_term = {};
  };
  cluster.transfer(cluster.first, cluster.other);
  cluster.transfer(cluster.other, cluster.first);
  cluster.wire.connects = [](const std::string&, const std::string&, bool) { return false; };
  cluster.world.run_for(1s);
  const MonoTime replaced = cluster.world.clock().now();
  SUBCASE("its connections are reset") {
    const raft::Term term = cluster[cluster.other]->term();
    cluster.cut_off_leader();
    cluster.world.run_for(700ms);
    CHECK(cluster[cluster.other]->term() == term);
  }
  SUBCASE("it transfers its leadership") { cluster.transfer(cluster.first, cluster.other); }
  CHECK(cluster.lifetime(kIdleLease, replaced) >= 2s + 5s);
}

TEST_CASE("a replaced leader does not report the end of a lease that its successor keeps") {
  LeasedCluster cluster;
  cluster.world.run_for(4700ms);
  REQUIRE(cluster.await<void>(
      [&](auto done) { cluster[cluster.first]->kv().linearizable_read_notify(std::move(done)); }));
  cluster.cut_off_leader();
  cluster.world.run_for(800ms);
  REQUIRE(cluster[cluster.first]->maintenance().status().is_leader);
  REQUIRE(cluster.renew(cluster.other) == 5);
  SUBCASE("in a renewal") { CHECK(cluster.renew(cluster.first) != 0); }
  SUBCASE("in a lookup") {
    const auto info = cluster.await<lease::LeaseInfo>([&](auto done) {
      cluster[cluster.first]->leases().time_to_live(kRenewedLease, false, std::move(done));
    });
    CHECK_FALSE((info && info->expired));
  }
  cluster.kill(cluster.first);
}

TEST_CASE("a leader that was suspended does not report a lease that its successor has revoked") {
  LeasedCluster cluster;
  cluster[cluster.first].pause(true);
  cluster.wire.isolate(PeerCluster::url(cluster.first));
  cluster.world.run_for(3s);
  REQUIRE(cluster.await<ApplyResponse>(
      [&](auto done) { cluster[cluster.other]->leases().revoke(kIdleLease, std::move(done)); }));
  cluster[cluster.first].pause(false);
  CHECK_FALSE(cluster.await<lease::LeaseInfo>([&](auto done) {
    cluster[cluster.first]->leases().time_to_live(kIdleLease, false, std::move(done));
  }));
  cluster.kill(cluster.first);
}

TEST_CASE("a revocation that waits during a leadership transfer does not reach the next leader") {
  LeasedCluster cluster;
  cluster.world.run_for(4900ms);
  cluster.wire.route = [](const std::string&, const std::string&, const raft::Message& m) {
    return std::optional<Duration>(m.type == raft::MessageType::kTimeoutNow ? 800ms : 1ms);
  };
  REQUIRE(cluster.await<void>([&](auto done) {
    cluster[cluster.first]->cluster().move_leader(cluster.id(cluster.other), std::move(done));
  }));
  REQUIRE(cluster[cluster.first]->maintenance().counters().leases_expired == 2);
  cluster.world.run_for(900ms);
  CHECK(cluster.renew(cluster.other) == 5);
}

TEST_CASE("leases that a client is revoking do not delay the next batch of expired leases") {
  PeerCluster cluster(1);
  SimServer& member = cluster[cluster.leader()];
  cluster.settle();
  constexpr auto kBatch = static_cast<std::int64_t>(lease::kExpiredPerTick);
  const auto ignore = [](const Result<ApplyResponse>&) {};
  for (std::int64_t id = 1; id <= kBatch; ++id) member->leases().grant(id, 5, ignore);
  member->leases().grant(kBatch + 1, 6, ignore);
  cluster.world.run_for(1s);
  member.upkeep_thread().hang(true);  // All leases expire before the next tick.
  cluster.world.run_for(6s);
  member.apply_thread().hang(true);
  for (std::int64_t id = 1; id <= kBatch; ++id) member->leases().revoke(id, ignore);
  cluster.world.run_for(50ms);
  member.upkeep_thread().hang(false);
  cluster.world.run_for(50ms);
  CHECK(member->maintenance().counters().leases_expired == 1);
  member.apply_thread().hang(false);
}

TEST_CASE("leadership transfers neither shorten nor extend a lease") {
  LeasedCluster cluster;
  const MonoTime granted = cluster.world.clock().now() - 20ms;
  cluster.world.run_for(2s);
  const MonoTime renewed = cluster.world.clock().now();
  REQUIRE(cluster.renew(cluster.other) == 5);
  cluster.transfer(cluster.first, cluster.other);
  SUBCASE("one transfer") {}
  SUBCASE("a second transfer") {
    cluster.world.run_for(1s);
    cluster.transfer(cluster.other, cluster.first);
  }
  SUBCASE("the leader shuts down") {
    cluster.transfer(cluster.other, cluster.first);
    cluster.stop(cluster.first);
  }
  for (const auto& [id, start] : {std::pair{kIdleLease, granted}, {kRenewedLease, renewed}}) {
    const Duration lifetime = cluster.lifetime(id, start);
    CHECK(lifetime >= 5s);
    CHECK(lifetime < 5700ms);
  }
}

TEST_CASE("a leader with a hung disk passes on the times of more leases than fit in one message") {
  LeasedCluster cluster;
  const MonoTime granted = cluster.world.clock().now();
  for (std::int64_t id = 10; id < 4500; ++id) {
    cluster[cluster.first]->leases().grant(id, 100, [](const Result<ApplyResponse>&) {});
  }
  cluster.world.run_for(500ms);
  REQUIRE(cluster.has(4499));
  cluster[cluster.first].hang_disk(true);
  REQUIRE(*cluster[cluster.other].put("k", "v"));
  CHECK(cluster.lifetime(kIdleLease, granted) < 5700ms);
  CHECK(!cluster[cluster.first]->maintenance().status().is_leader);
  cluster[cluster.first].hang_disk(false);
}

TEST_CASE("a lease gets its full TTL again if its time is unknown or may be outdated") {
  LeasedCluster cluster;
  cluster.world.run_for(3s);
  SUBCASE("the message is lost") {
    cluster.wire.connects = [](const std::string&, const std::string&, bool) { return false; };
  }
  SUBCASE("the leader has just been stalled") { cluster.pause_all(1500ms); }
  const MonoTime moved = cluster.world.clock().now();
  cluster.transfer(cluster.first, cluster.other);
  CHECK(cluster.lifetime(kIdleLease, moved) >= 6s);
}

TEST_CASE("the previous leader's times shorten no lease that was renewed or granted since") {
  LeasedCluster cluster;
  cluster.world.run_for(4s);
  REQUIRE(cluster.await<ApplyResponse>(
      [&](auto done) { cluster[cluster.first]->leases().grant(3, 5, std::move(done)); }));
  const MonoTime renewed = cluster.world.clock().now();
  REQUIRE(cluster.renew(cluster.first) == 5);
  const std::vector<lease::TimeLeft> times{{lease::LeaseId{kRenewedLease}}, {lease::LeaseId{3}}};
  cluster[cluster.first]->lessor().shorten(times, 1s);
  cluster.world.run_for(4900ms);
  CHECK(cluster.has(3));
  CHECK(cluster.lifetime(kRenewedLease, renewed) >= 5s);
}

TEST_CASE("malformed times of leases are rejected") {
  const std::vector<lease::TimeLeft> times{{lease::LeaseId{7}, 3s}};
  const std::string message = encode_lease_times(raft::Term(4), times);
  CHECK(decode_lease_times(message)->leases.at(0).time == 3s);
  CHECK(!decode_lease_times(message.substr(1)));
  CHECK(!decode_lease_times(""));
  CHECK(!decode_lease_times(std::string(message.size(), '\xff')));
}

}  // namespace truss::server::testing
