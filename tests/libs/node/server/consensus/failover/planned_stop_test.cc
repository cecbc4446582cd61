#include "consensus/failover/planned_stop.h"

#include <doctest/doctest.h>

#include <chrono>
#include <map>
#include <set>
#include <string>

#include "peer_cluster.h"

/// A planned stop loses no write. All times are simulated.
namespace truss::server::testing::stop_tests {
namespace {

using namespace std::chrono_literals;

/// A cluster whose links take as long as their more distant end, and whose members can be given a
/// steady load of puts.
struct StoppingCluster : PeerCluster {
  explicit StoppingCluster(std::size_t size = 3) : PeerCluster(size), first(leader()) {
    settle();
    for (char c = 'a'; names.size() < size; ++c) names.emplace_back(1, c);
    for (const std::string& name : names) {
      if (name != first) followers.push_back(name);
    }
    wire.route = [this](const std::string& from, const std::string& to, const raft::Message& m) {
      if (m.type == raft::MessageType::kTimeoutNow && lost_transfers > 0) {
        --lost_transfers;
        return std::optional<Duration>();
      }
      return std::optional(delay(from, to));
    };
    wire.query_delay = [this](const std::string& a, const std::string& b) { return delay(a, b); };
    keep_writing();
  }
  Duration delay(const std::string& from, const std::string& to) {
    return std::max<Duration>({distance[from], distance[to], 200us});
  }
  void keep_writing() {
    for (const std::string& name : writers) {
      ++sent;
      (*this)[name]->kv().propose(Op::kPut, SimServer::put_body("k", "v"),
                                  [counts = results](const Result<ApplyResponse>& result) {
                                    ++(*counts)[result ? "ok" : result.error().message];
                                  });
    }
    wire.after(interval, [this] { keep_writing(); });
  }
  Duration timed_stop(const std::string& name) {
    const MonoTime before = world.clock().now();
    stop(name);
    return world.clock().now() - before;
  }
  void check_all_writes_succeeded() {
    writers.clear();
    world.run_for(3s);
    CHECK(sent > 0);
    for (const auto& [result, count] : *results) CHECK(result == "ok");
    CHECK((*results)["ok"] == sent);
  }

  const std::string first;
  std::vector<std::string> names;
  std::vector<std::string> followers;
  std::map<std::string, Duration> distance;  // one way, by URL
  int lost_transfers = 0;
  std::set<std::string> writers;
  Duration interval = 20ms;
  int sent = 0;
  const std::shared_ptr<std::map<std::string, int>> results =
      std::make_shared<std::map<std::string, int>>();
};

}  // namespace

TEST_CASE("planned stop: successors are ranked by health, progress and connection time") {
  using enum Condition;
  const auto voter = [](std::uint64_t id, std::optional<Condition> condition, bool keeps_up) {
    return SuccessorInputs{raft::NodeId(id), condition, keeps_up, MonoTime{} + 1s * id};
  };
  std::string order;
  for (const raft::NodeId id : rank_successors(
           {voter(1, kFailing, true), voter(2, std::nullopt, true), voter(3, kDegraded, true),
            voter(4, kHealthy, false), voter(6, kHealthy, true), voter(5, kHealthy, true)})) {
    order += std::to_string(id.value());
  }
  CHECK(order == "563241");
}

TEST_CASE("planned stop: the writes of the most distant follower are passed on") {
  StoppingCluster cluster;
  cluster.distance[cluster.url(cluster.followers[1])] = 150ms;
  cluster.writers = {cluster.followers[0], cluster.followers[1]};
  cluster.world.run_for(1s);
  SUBCASE("by a leader") {}
  SUBCASE("by a member that has just transferred its leadership") {
    REQUIRE(cluster.await<void>([&](DoneCallback done) {
      cluster[cluster.first]->cluster().move_leader(cluster.id(cluster.followers[0]),
                                                    std::move(done));
    }));
  }
  CHECK(cluster.timed_stop(cluster.first) < 600ms);
  CHECK(cluster.leader() == cluster.followers[0]);
  cluster.check_all_writes_succeeded();
}

TEST_CASE("planned stop: among nearby members, it takes a few round trips") {
  StoppingCluster cluster;
  CHECK(cluster.timed_stop(cluster.first) < 20ms);
}

TEST_CASE("planned stop: the leader tries another successor, and keeps the writes meanwhile") {
  StoppingCluster cluster;
  cluster.lost_transfers = 1;
  cluster.interval = 1ms;
  cluster.world.run_for(20ms);
  cluster.writers = {cluster.followers[0], cluster.followers[1]};
  const raft::Term term = cluster[cluster.first]->term();
  CHECK(cluster.timed_stop(cluster.first) < 1300ms);
  CHECK(cluster[cluster.followers[0]]->term() == term + 1);
  cluster.check_all_writes_succeeded();
}

TEST_CASE("planned stop: the leader stops although no successor takes over") {
  StoppingCluster cluster;
  cluster.lost_transfers = 1000;
  CHECK(cluster.timed_stop(cluster.first) < 2500ms);
  CHECK_FALSE(cluster.leader().empty());
}

TEST_CASE("planned stop: a voter that has just been suspended is not chosen") {
  for (const std::size_t suspended : {0U, 1U}) {
    StoppingCluster cluster;
    const std::string& url = cluster.url(cluster.followers[suspended]);
    cluster.wire.connects = [&url](auto& from, auto& to, bool) { return from != url && to != url; };
    cluster.distance[url] = 1h;
    bool chosen = false;
    const raft::NodeId id = cluster.id(cluster.followers[suspended]);
    cluster.wire.tap = [&](const raft::Message& m) {
      chosen |= m.type == raft::MessageType::kTimeoutNow && m.to == id;
    };
    CHECK(cluster.timed_stop(cluster.first) < 1300ms);
    CHECK_FALSE(chosen);
    cluster.wire.tap = nullptr;
    cluster.wire.connects = nullptr;
  }
}

TEST_CASE("planned stop: 100 rolling restarts with unequal distances fail no write") {
  for (const std::size_t size : {3U, 5U}) {
    StoppingCluster cluster(size);
    cluster.interval = 70ms;
    SeededRandom random(size);
    for (const std::string& name : cluster.names) {
      cluster.distance[cluster.url(name)] = 1ms * (random.next() % 150);
    }
    cluster.distance[cluster.url("a")] = cluster.distance[cluster.url("b")] = {};
    for (std::size_t restart = 0; restart < 50; ++restart) {
      const std::string name = restart % 3 == 0 ? cluster.follower() : cluster.leader();
      // The API of a stopping member first finishes the requests of its own clients.
      cluster.writers = {cluster.names.begin(), cluster.names.end()};
      cluster.writers.erase(name);
      cluster.world.run_for(400ms);
      cluster.stop(name);
      cluster.world.run_for(100ms);
      REQUIRE(cluster.start(name));
      REQUIRE(cluster[name].run_until_ready());
      cluster.writers.clear();
      cluster.world.run_for(1s);
    }
    cluster.check_all_writes_succeeded();
  }
}

TEST_CASE("during a leadership transfer, no member reports that it has lost its leader") {
  StoppingCluster cluster;
  for (const std::string& name : cluster.names) cluster.distance[cluster.url(name)] = 5ms;
  cluster[cluster.first]->cluster().move_leader(cluster.id(cluster.followers[0]), [](auto) {});
  std::set<std::string> leaderless;
  for (int i = 0; i < 50; ++i) {
    cluster.world.run_for(1ms);
    for (const std::string& name : cluster.names) {
      const Status status = cluster[name]->maintenance().status();
      if (status.leader == raft::kNoNode) leaderless.insert(name);
      CHECK(status.is_transferring == (status.leader == raft::kNoNode));
    }
  }
  CHECK(leaderless.size() == 3);
  cluster.kill(cluster.followers[0]);
  cluster.kill(cluster.followers[1]);
  cluster.world.run_for(3s);
  CHECK_FALSE(cluster[cluster.first]->maintenance().status().is_transferring);
}

}  // namespace truss::server::testing::stop_tests
