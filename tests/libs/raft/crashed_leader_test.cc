#include <doctest/doctest.h>

#include <algorithm>

#include "cluster.h"

/// RawNode::report_down: elections before the election timeout.
namespace truss::raft {
namespace {

/// A cluster that member 1 leads.
struct LedCluster : Cluster {
  LedCluster(std::size_t size, bool pre_vote) : Cluster(size, config_with(pre_vote)) {
    campaign(1);
    term = (*this)[1].term();
  }
  static Config config_with(bool pre_vote) {
    Config config = test_config();
    config.check_quorum = config.brisk_elections = true;
    config.pre_vote = pre_vote;
    return config;
  }
  void lose_leader_at(std::uint64_t id) { (*this)[id].raft->report_down(NodeId{1}); }

  Term term;
};

}  // namespace

TEST_CASE("a crashed leader is replaced in one term without a tick, in any order of reports") {
  for (const bool pre_vote : {false, true}) {
    for (const bool at_once : {false, true}) {
      for (std::vector<std::uint64_t> order : {std::vector<std::uint64_t>{2, 3}, {2, 3, 4, 5}}) {
        do {
          LedCluster cluster(order.size() + 1, pre_vote);
          cluster.isolate(1);
          for (const std::uint64_t id : order) {
            cluster.lose_leader_at(id);
            if (!at_once) cluster.settle();
          }
          cluster.settle();
          REQUIRE(cluster.leader() == order.size() + 1);
          REQUIRE(cluster[2].term() == cluster.term + 1);
        } while (std::next_permutation(order.begin(), order.end()));
      }
    }
  }
}

TEST_CASE("after a crash, the longest log wins unless its member may not campaign") {
  for (const bool held_back : {false, true}) {
    LedCluster cluster(5, true);
    cluster.drop = [](const Message& m) { return m.to > NodeId{2}; };
    cluster.propose(1, "x");
    cluster.isolate(1);
    cluster[2].raft->allow_campaigns(!held_back);
    for (const std::uint64_t id : {2, 3, 4, 5}) cluster.lose_leader_at(id);
    cluster.settle();
    if (held_back) cluster.tick(5, 4);
    CHECK(cluster.leader() == (held_back ? 5 : 2));
  }
}

TEST_CASE("a quorum replaces a crashed leader when another member is down too") {
  LedCluster cluster(5, false);
  cluster.drop = [](const Message& m) { return m.to == NodeId{1} || m.to == NodeId{5}; };
  for (const std::uint64_t id : {2, 3, 4}) cluster.lose_leader_at(id);
  cluster.settle();
  for (const std::uint64_t id : {2, 3, 4}) cluster.tick(id, 2);
  CHECK(cluster.leader() == 4);
  CHECK(cluster[4].term() == cluster.term + 1);
}

TEST_CASE("a minority that has lost the leader never raises the term") {
  for (const bool pre_vote : {false, true}) {
    for (const std::uint64_t size : {3, 5}) {
      LedCluster cluster(size, pre_vote);
      const NodeId first_cut{size / 2 + 2};
      cluster.drop = [&](const Message& m) {
        return std::min(m.from, m.to) == NodeId{1} && std::max(m.from, m.to) >= first_cut;
      };
      for (int tick = 0; tick < 100; ++tick) {
        for (std::uint64_t id = first_cut.value(); id <= size; ++id) cluster.lose_leader_at(id);
        for (std::uint64_t id = 1; id <= size; ++id) cluster.tick(id);
        if (tick == 5) CHECK(cluster[size].leader() == NodeId{1});
      }
      cluster.heal();
      cluster.tick(1);
      for (std::uint64_t id = 1; id <= size; ++id) {
        CHECK(cluster[id].term() == cluster.term);
        CHECK(cluster[id].leader() == NodeId{1});
      }
    }
  }
}

TEST_CASE("a message from the leader withdraws the report that it is down") {
  LedCluster cluster(3, true);
  cluster.lose_leader_at(2);
  cluster.tick(1);
  cluster.lose_leader_at(3);
  cluster.settle();
  CHECK(cluster.leader() == 1);
  CHECK(cluster[3].term() == cluster.term);
}

}  // namespace truss::raft
