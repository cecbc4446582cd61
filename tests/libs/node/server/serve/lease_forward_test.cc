#include <doctest/doctest.h>

#include "peer_cluster.h"
#include "truss/mvcc/errors.h"

/// Leases are kept alive and looked at through whichever member, and outlive leaders.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

Result<std::int64_t> renew(PeerCluster& cluster, const std::string& at, std::int64_t id) {
  return cluster.await<std::int64_t>(
      [&](auto done) { cluster[at]->leases().renew(id, std::move(done)); });
}

Result<lease::LeaseInfo> look(PeerCluster& cluster, const std::string& at, std::int64_t id,
                              bool keys = false) {
  return cluster.await<lease::LeaseInfo>(
      [&](auto done) { cluster[at]->leases().time_to_live(id, keys, std::move(done)); });
}

void grant(PeerCluster& cluster, const std::string& at, std::int64_t id, std::int64_t ttl) {
  const auto granted = cluster.await<ApplyResponse>(
      [&](auto done) { cluster[at]->leases().grant(id, ttl, std::move(done)); });
  REQUIRE_MESSAGE(granted, granted.error().message);
}

std::string put_with_lease(ByteView key, std::uint64_t lease) {
  std::string body = SimServer::put_body(key, "v");
  PbWriter(body).field_varint(3, lease);
  return body;
}

}  // namespace

TEST_CASE("a lease is renewed through any member, and not found through any") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  grant(cluster, cluster.follower(), 7, 10);
  for (const char* name : {"a", "b", "c"}) {
    const auto ttl = renew(cluster, name, 7);
    REQUIRE_MESSAGE(ttl, ttl.error().message);
    CHECK(*ttl == 10);
    const auto none = renew(cluster, name, 8);
    REQUIRE_MESSAGE(none, none.error().message);
    CHECK(*none == 0);
  }
}

TEST_CASE("thousands of renewals share their round trips to a distant leader") {
  using namespace std::chrono_literals;
  constexpr std::int64_t kLeases = 5000;
  std::int64_t correct = 0;
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  const std::string follower = cluster.follower();
  const auto ttl_of = [](std::int64_t id) { return id > kLeases ? 0 : 60 + id % 7; };
  for (std::int64_t id = 1; id <= kLeases; ++id) {
    cluster[leader]->leases().grant(id, ttl_of(id), [](const auto&) {});
  }
  cluster.settle();
  cluster.wire.route = [](auto&, auto&, auto&) { return std::optional<Duration>(75ms); };
  const auto renew_all = [&](const std::string& at) {
    for (std::int64_t id = 1; id <= kLeases + 1; ++id) {
      cluster[at]->leases().renew(id, [&correct, expected = ttl_of(id)](Result<std::int64_t> ttl) {
        correct += ttl == expected ? 1 : 0;
      });
    }
  };
  const std::uint64_t questions = cluster.wire.questions;
  SUBCASE("through a follower") {
    renew_all(follower);
    cluster.world.run_for(500ms);
  }
  SUBCASE("the leader is lost meanwhile") {
    renew_all(follower);
    cluster.world.run_for(50ms);
    cluster.wire.isolate(PeerCluster::url(leader));
    cluster.world.run_for(6s);
  }
  SUBCASE("their member hands leadership over meanwhile") {
    cluster[leader]->cluster().move_leader(cluster.id(follower), [](const Result<>&) {});
    cluster.world.run_for(100ms);
    renew_all(leader);
    cluster.world.run_for(2s);
  }
  SUBCASE("the unknown lease waits for the leader's apply loop") {
    cluster[leader].apply_thread().hang(true);
    REQUIRE(*cluster[follower].put("k", "v"));
    renew_all(follower);
    cluster.world.run_for(900ms);
    CHECK(correct == kLeases);
    cluster[leader].apply_thread().hang(false);
    cluster.world.run_for(500ms);
  }
  CHECK(correct == kLeases + 1);
  CHECK(cluster.wire.questions - questions < 100);
}

TEST_CASE("every forwarded renewal fails if the leader has no quorum or the member stops") {
  using namespace std::chrono_literals;
  int failed = 0;
  PeerCluster cluster;
  const std::string follower = cluster.follower();
  grant(cluster, follower, 7, 60);
  cluster.wire.route = [](auto&, auto&, auto&) { return std::optional<Duration>(); };
  for (int i = 0; i < 200; ++i, cluster.world.run_for(10ms)) {
    cluster[follower]->leases().renew(7, [&](Result<std::int64_t> ttl) { failed += ttl ? 0 : 1; });
  }
  SUBCASE("timeout") { cluster.world.run_for(15s); }
  SUBCASE("stop") { cluster.stop(follower); }
  CHECK(failed == 200);
}

TEST_CASE("time to live is the leader's, whoever is asked") {
  PeerCluster cluster;
  REQUIRE(!cluster.leader().empty());
  grant(cluster, cluster.leader(), 7, 100);
  REQUIRE(*cluster[cluster.leader()].ask(Op::kPut, put_with_lease("attached", 7)));
  cluster.world.run_for(std::chrono::seconds(30));
  for (const char* name : {"a", "b", "c"}) {
    const auto info = look(cluster, name, 7, true);
    REQUIRE_MESSAGE(info, info.error().message);
    CHECK(info->granted_ttl == 100);
    CHECK(info->remaining_ttl >= 68);
    CHECK(info->remaining_ttl <= 70);
    CHECK(info->keys == std::vector<std::string>{"attached"});
    const auto none = look(cluster, name, 8);
    REQUIRE(!none);
    CHECK(none.error() == mvcc::errors::lease_not_found());
  }
}

TEST_CASE("time to live waits for what another member has told already") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  const std::string follower = cluster.follower();
  grant(cluster, leader, 6, 100);
  REQUIRE(look(cluster, leader, 6));  // it knows that it answers for leases
  cluster[leader].apply_thread().hang(true);
  grant(cluster, follower, 7, 100);
  REQUIRE(*cluster[follower].ask(Op::kPut, put_with_lease("attached", 7)));
  std::vector<Result<lease::LeaseInfo>> answers;
  for (const std::string& name : {leader, follower}) {
    cluster[name]->leases().time_to_live(
        7, true, [&](Result<lease::LeaseInfo> info) { answers.push_back(std::move(info)); });
  }
  cluster.world.run_for(std::chrono::milliseconds(300));
  CHECK(answers.empty());
  cluster[leader].apply_thread().hang(false);
  REQUIRE(cluster.run_until([&] { return answers.size() == 2; }));
  for (const auto& info : answers) {
    REQUIRE_MESSAGE(info, info.error().message);
    CHECK(info->granted_ttl == 100);
    CHECK(info->keys == std::vector<std::string>{"attached"});
  }
}

TEST_CASE("a peer's renewal is served by the leader alone, with the words of the HTTP answer") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  grant(cluster, leader, 7, 10);
  const auto for_peer = [&](const std::string& at, std::int64_t id) {
    return cluster.await<std::int64_t>(
        [&](auto done) { cluster[at]->for_peers().renew_lease(id, std::move(done)); });
  };
  CHECK(*for_peer(leader, 7) == 10);
  const auto none = for_peer(leader, 8);
  REQUIRE(!none);
  CHECK(none.error() == Error{Code::kNotFound, "lease not found", 0});
  const auto follower = for_peer(cluster.follower(), 7);
  REQUIRE(!follower);
  CHECK(follower.error() == Error{Code::kInvalidArgument, "not a primary lessor", 0});
}

TEST_CASE("the only member renews a lease without a quorum round") {
  PeerCluster cluster(1);
  grant(cluster, cluster.leader(), 7, 10);
  cluster.settle();
  Result<std::int64_t> ttl = 0;
  cluster["a"]->leases().renew(7, [&](Result<std::int64_t> answer) { ttl = std::move(answer); });
  REQUIRE_MESSAGE(ttl, ttl.error().message);
  CHECK(*ttl == 10);  // inside the call
}

TEST_CASE("a leader that slept renews nothing before a quorum says that it still leads") {
  PeerCluster cluster;
  const std::string first = cluster.leader();
  grant(cluster, first, 7, 60);
  cluster.world.run_for(std::chrono::seconds(5));
  cluster[first].pause(true);
  const auto others_lead = [&] {
    for (const char* name : {"a", "b", "c"}) {
      if (name != first && cluster[name]->maintenance().status().is_leader) return true;
    }
    return false;
  };
  REQUIRE(cluster.run_until(others_lead));
  std::vector<Result<std::int64_t>> answers;
  const auto ask = [&] {
    cluster[first]->for_peers().renew_lease(
        7, [&](Result<std::int64_t> ttl) { answers.push_back(std::move(ttl)); });
  };
  REQUIRE(cluster[first]->maintenance().status().is_leader);  // as far as it knows
  ask();
  CHECK(answers.empty());
  // Awake, but cut off: its ticks run again, and tell nothing of the time in between.
  cluster.wire.isolate(PeerCluster::url(first));
  cluster[first].pause(false);
  cluster.world.run_for(std::chrono::milliseconds(250));
  REQUIRE(cluster[first]->maintenance().status().is_leader);
  ask();
  cluster.world.run_for(std::chrono::milliseconds(250));
  CHECK(answers.empty());
  cluster.wire.heal(PeerCluster::url(first));
  REQUIRE(cluster.run_until([&] { return answers.size() == 2; }));
  for (const auto& answer : answers) CHECK(!answer);
  const auto ttl = renew(cluster, first, 7);  // the new leader's word
  REQUIRE_MESSAGE(ttl, ttl.error().message);
  CHECK(*ttl == 60);
}

TEST_CASE("a leader that slept takes away no lease that was kept alive elsewhere meanwhile") {
  PeerCluster cluster;
  const std::string first = cluster.leader();
  grant(cluster, first, 7, 10);
  cluster.world.run_for(std::chrono::seconds(5));
  cluster[first].pause(true);
  std::string second;
  REQUIRE(cluster.run_until([&] {
    for (const char* name : {"a", "b", "c"}) {
      if (name != first && cluster[name]->maintenance().status().is_leader) second = name;
    }
    return !second.empty();
  }));
  for (int i = 0; i < 4; ++i) {
    cluster.world.run_for(std::chrono::seconds(4));
    REQUIRE(*renew(cluster, second, 7) == 10);
  }
  // The thread that looks after leases wakes before the one that hears of the new leader.
  cluster[first].upkeep_thread().hang(false);
  cluster.world.run_for(std::chrono::milliseconds(1));
  cluster[first].pause(false);
  cluster.world.run_for(std::chrono::seconds(5));
  for (const char* name : {"a", "b", "c"}) {
    CAPTURE(name);
    CHECK(cluster[name]->lessor().contains(lease::LeaseId{7}));
  }
}

TEST_CASE("a renewal begun without a leader finds the next one; without any it says so") {
  PeerCluster cluster;
  const std::string first = cluster.leader();
  grant(cluster, first, 7, 60);
  const std::string other = cluster.follower();
  cluster.kill(first);
  const auto ttl = renew(cluster, other, 7);
  REQUIRE_MESSAGE(ttl, ttl.error().message);
  CHECK(*ttl == 60);
  cluster.kill(cluster.leader() == other ? cluster.follower() : cluster.leader());
  cluster.run_until([&] { return cluster[other]->maintenance().status().leader == raft::kNoNode; });
  const auto nobody = renew(cluster, other, 7);
  REQUIRE(!nobody);
  CHECK(nobody.error().message == "etcdserver: no leader");
}

TEST_CASE("a new leader gives every lease its time anew, and the old one expires none") {
  PeerCluster cluster;
  const std::string first = cluster.leader();
  grant(cluster, first, 7, 10);
  cluster.world.run_for(std::chrono::seconds(8));
  cluster.wire.isolate(PeerCluster::url(first));
  const std::string other = cluster.follower() == first ? "a" : cluster.follower();
  REQUIRE(cluster.run_until([&] {
    const Status s = cluster[other]->maintenance().status();
    return s.leader != raft::kNoNode && s.leader != cluster.id(first);
  }));
  cluster.world.run_for(std::chrono::seconds(6));
  CHECK(cluster[other]->lessor().contains(lease::LeaseId{7}));
  cluster.wire.heal(PeerCluster::url(first));
  REQUIRE(cluster.run_until([&] { return cluster.same_hash(); }));
  // Each applies the new leader's revocation when it hears that it is committed: not at once.
  const auto has_lease = [&](const char* name) {
    return cluster[name]->lessor().contains(lease::LeaseId{7});
  };
  CHECK(cluster.run_until([&] { return !has_lease("a") && !has_lease("b") && !has_lease("c"); }));
  CHECK(cluster.same_hash());
}

TEST_CASE("thousands of leases that expire together leave within one tick") {
  PeerCluster cluster(1);
  REQUIRE(cluster.leader() == "a");
  int granted = 0;
  for (int id = 1; id <= 3000; ++id)
    cluster["a"]->leases().grant(id, 10,
                                 [&](const Result<ApplyResponse>& r) { granted += r ? 1 : 0; });
  REQUIRE(cluster.run_until([&] { return granted == 3000; }));
  cluster.world.run_for(std::chrono::seconds(9));
  CHECK(cluster["a"]->lessor().leases().size() == 3000);
  cluster.world.run_for(std::chrono::seconds(2));
  CHECK(cluster["a"]->lessor().leases().empty());
}
