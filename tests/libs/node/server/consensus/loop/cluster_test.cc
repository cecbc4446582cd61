#include <doctest/doctest.h>

#include <algorithm>
#include <map>

#include "sim_cluster.h"

/// Three members over a transport in memory: what a cluster will need of the loop works already.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

TEST_CASE("three members found one cluster, agree, and hold the same data") {
  SimCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  for (const char* name : {"a", "b", "c"}) {
    // Followers forward, and answer when they have applied it themselves.
    const auto done = cluster[name].put(name, "value");
    REQUIRE(done);
    REQUIRE_MESSAGE(*done, done->error().message);
    CHECK(cluster[name].get(name) == "value");
    CHECK(cluster[name].read_index());
  }
  REQUIRE(cluster.run_until_same());
  CHECK(cluster["a"]->cluster_id() == cluster["c"]->cluster_id());
  CHECK(cluster["b"]->members()->size() == 3);
  CHECK(cluster["b"]->members()->front().started());
}

TEST_CASE("a killed leader is replaced, and catches up when it comes back") {
  SimCluster cluster;
  const std::string first = cluster.leader();
  REQUIRE(!first.empty());
  REQUIRE(*cluster[first].put("before", "1"));
  cluster.kill(first);
  const std::string second = cluster.leader();
  REQUIRE(!second.empty());
  CHECK(second != first);
  CHECK(cluster[second].read_index());
  CHECK(cluster[second].get("before") == "1");
  for (int i = 0; i < 20; ++i) REQUIRE(*cluster[second].put("k" + std::to_string(i), "v"));
  cluster.start(first);
  REQUIRE(cluster.run_until_same());
  CHECK(cluster[first].get("k19") == "v");
  CHECK(cluster[first].member().alive());
}

TEST_CASE("the leader says how far each member is, and a member without one why") {
  SimCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  const std::string lost = SimCluster::other({leader});
  const auto ask = [&](const std::string& name) {
    raft::Status status;
    bool answered = false;
    cluster[name]->maintenance().raft_status(
        [&](const raft::Status& s) { status = s, answered = true; });
    REQUIRE(cluster.world.run_until([&] { return answered; }));
    return status;
  };
  REQUIRE(cluster.run_until_same());
  cluster.wire.isolate(SimCluster::url_of(lost));
  for (int i = 0; i < 20; ++i) REQUIRE(*cluster[leader].put("k" + std::to_string(i), "v"));
  cluster.world.run_for(std::chrono::seconds(3));
  const raft::Status of_leader = ask(leader);
  REQUIRE(of_leader.peers.size() == 3);
  for (const raft::PeerStatus& peer : of_leader.peers) {
    const bool is_lost = peer.progress.id == SimCluster::id_of(lost);
    CHECK((peer.behind >= 20) == is_lost);
    CHECK((peer.lag == raft::LagReason::kNone) != is_lost);
  }
  CHECK(ask(lost).no_leader != raft::NoLeaderReason::kHasLeader);
}

TEST_CASE("a follower that is far behind gets its log in portions, as it answers") {
  SimCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  const std::string lost = SimCluster::other({leader});
  cluster.wire.isolate(SimCluster::url_of(lost));
  for (int i = 0; i < 40; ++i) {
    REQUIRE(*cluster[leader].put("k" + std::to_string(i), std::string(1 << 20, 'x')));
  }
  std::map<raft::Index, std::size_t> unanswered;
  std::size_t most = 0;
  cluster.wire.tap = [&](const raft::Message& m) {
    if (m.type == raft::MessageType::kAppResp && m.from == SimCluster::id_of(lost) && !m.reject) {
      unanswered.erase(unanswered.begin(), unanswered.upper_bound(m.index));
    }
    if (m.to != SimCluster::id_of(lost)) return;
    for (const raft::Entry& entry : m.entries) unanswered[entry.index] = entry.data.size();
    std::size_t bytes = 0;
    for (const auto& [index, size] : unanswered) bytes += size;
    most = std::max(most, bytes);
  };
  cluster.wire.heal();
  REQUIRE(cluster.run_until_same());
  cluster.wire.tap = nullptr;  // The members outlive the variables that it refers to.
  CHECK(most > 28 << 20);
  CHECK(most < 34 << 20);
}

TEST_CASE("without a quorum nothing is answered, and requests time out with etcd's text") {
  SimCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  for (const char* name : {"a", "b", "c"}) {
    if (name != leader) cluster.kill(name);
  }
  std::optional<Error> put;
  std::optional<Error> read;
  cluster[leader]->kv().propose(Op::kPut, SimServer::put_body("k", "v"),
                                [&](Result<ApplyResponse> r) { put = r ? Error{} : r.error(); });
  cluster[leader]->kv().linearizable_read_notify(
      [&](Result<> r) { read = r ? Error{} : r.error(); });
  cluster.world.run_for(std::chrono::seconds(6));
  CHECK(!put);
  cluster.world.run_for(std::chrono::seconds(4));
  REQUIRE(put);
  REQUIRE(read);
  CHECK(put->message == "etcdserver: request timed out");
  CHECK(read->message == "etcdserver: request timed out");
  CHECK(!cluster[leader].get("k"));
}

TEST_CASE("a request that was lost with the connection to the leader says so") {
  SimCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  const std::string follower = SimCluster::other({leader});
  cluster.world.run_for(std::chrono::seconds(3));
  std::optional<Error> put;
  cluster.wire.tap = [&](const raft::Message& m) {
    if (m.type == raft::MessageType::kProp) cluster.wire.isolate(SimCluster::url_of(follower));
  };
  cluster[follower]->kv().propose(Op::kPut, SimServer::put_body("k", "v"),
                                  [&](Result<ApplyResponse> r) { put = r ? Error{} : r.error(); });
  cluster.world.run_for(std::chrono::milliseconds(300));
  cluster.wire.heal();
  REQUIRE(cluster.world.run_until([&] { return put.has_value(); }));
  CHECK(cluster[follower]->maintenance().status().leader == SimCluster::id_of(leader));
  CHECK(put->message == "etcdserver: request timed out, possibly due to connection lost");
}

TEST_CASE("each read that finds no quorum has the whole request time-out") {
  SimCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  for (const char* name : {"a", "b", "c"}) {
    if (name != leader) cluster.kill(name);
  }
  std::vector<Result<>> answers;
  const auto read = [&] {
    cluster[leader]->kv().linearizable_read_notify(
        [&](Result<> r) { answers.push_back(std::move(r)); });
  };
  read();  // a round of its own; the others wait for the next
  cluster.world.run_for(std::chrono::seconds(1));
  read();
  cluster.world.run_for(std::chrono::seconds(5));
  read();
  cluster.world.run_for(std::chrono::seconds(3));
  CHECK(answers.size() == 2);
  cluster.world.run_for(std::chrono::seconds(5));
  REQUIRE(answers.size() == 3);
  for (const auto& answer : answers) {
    CHECK((!answer && answer.error().message == "etcdserver: request timed out"));
  }
}

TEST_CASE("leadership that moves to somebody else is no answer to a request to move it") {
  SimCluster cluster;
  const std::string first = cluster.leader();
  REQUIRE(!first.empty());
  const std::string target = SimCluster::other({first});
  const std::string third = SimCluster::other({first, target});
  std::optional<Result<>> moved;
  std::optional<Result<>> other;
  cluster.wire.isolate(SimCluster::url_of(target));
  cluster[first]->cluster().move_leader(SimCluster::id_of(target), [&](Result<> r) { moved = r; });
  cluster.world.run_for(std::chrono::milliseconds(50));
  cluster[first]->cluster().move_leader(SimCluster::id_of(third), [&](Result<> r) { other = r; });
  REQUIRE(cluster.world.run_until([&] { return moved && other; }));
  CHECK(*other);
  REQUIRE(!*moved);
  CHECK(moved->error().message == "etcdserver: leader changed");
}

TEST_CASE("leadership moves on request") {
  SimCluster cluster;
  const std::string first = cluster.leader();
  REQUIRE(!first.empty());
  const std::string target = first == "a" ? "b" : "a";
  std::optional<Result<>> moved;
  cluster[first]->cluster().move_leader(cluster[target]->member_id(),
                                        [&](Result<> r) { moved = r; });
  REQUIRE(cluster.world.run_until([&] { return moved.has_value(); }));
  CHECK(*moved);
  CHECK(cluster.leader() == target);
}
