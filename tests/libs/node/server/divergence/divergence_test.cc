#include "divergence/divergence.h"

#include <doctest/doctest.h>

#include <algorithm>

#include "divergence_tools.h"
#include "truss/mvcc/txn.h"

/// Members whose databases differ automatically find the differing keys and the wrong member.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;
using namespace truss::server::testing::divergence;

namespace {

using Names = std::vector<std::string>;

constexpr raft::NodeId kA{1};
constexpr raft::NodeId kB{2};
constexpr raft::NodeId kC{3};

cluster::StoredKey stored(const std::string& key, std::int64_t revision, std::uint32_t hash) {
  return {key, 0, revision, hash};
}

/// Compares the keys reported in a cluster of three, and formats each divergence as `member: keys`.
Names judged(std::vector<cluster::StoredKey> a, std::vector<cluster::StoredKey> b,
             std::vector<cluster::StoredKey> c) {
  Names out;
  for (const Divergence& d :
       find_divergences({{kA, {std::move(a)}}, {kB, {std::move(b)}}, {kC, {std::move(c)}}}, 3)) {
    std::string text = std::to_string(d.member.value()) + ":";
    for (const std::string& key : d.keys) text += " " + key;
    out.push_back(text);
  }
  return out;
}

std::string value(PeerCluster& cluster, const std::string& name, const std::string& key) {
  const auto found = cluster[name]->store().range({.key = key});
  REQUIRE(found);
  return found->kvs.empty() ? "" : std::string(found->kvs.front()->value);
}

/// Waits until the leader has found that many wrong keys at the member.
bool found(PeerCluster& cluster, raft::NodeId member, std::uint64_t keys) {
  return cluster.run_until([&] {
    const std::string leader = cluster.leader();
    if (leader.empty()) return false;
    const auto all = cluster[leader]->maintenance().counters().diverging_keys;
    return std::find(all.begin(), all.end(), DivergingKeys{member, keys}) != all.end();
  });
}

/// Checks that one log line names both the member and the key.
bool logged(PeerCluster& cluster, raft::NodeId member, const std::string& key) {
  const auto lines = cluster[cluster.leader()].logger().lines();
  return std::any_of(lines.begin(), lines.end(), [&](const std::string& line) {
    return line.find(
               "a member stores different data than the majority of the members for some keys") !=
               std::string::npos &&
           line.find(id_text(member)) != std::string::npos && line.find(key) != std::string::npos;
  });
}

}  // namespace

TEST_CASE("the majority decides each key; without a majority no member is blamed") {
  CHECK(judged({stored("k", 5, 1)}, {stored("k", 5, 1)}, {stored("k", 5, 1)}).empty());
  CHECK(judged({stored("k", 5, 1)}, {stored("k", 5, 2)}, {stored("k", 5, 1)}) == Names{"2: k"});
  CHECK(judged({stored("k", 5, 1)}, {}, {stored("k", 5, 1)}) == Names{"2: k"});
  CHECK(judged({}, {}, {stored("k", 5, 1)}) == Names{"3: k"});
  CHECK(judged({stored("k", 5, 1)}, {stored("k", 5, 2)}, {stored("k", 5, 3)}) == Names{"0: k"});
  // Each member is wrong on a different key. The key that changed first is listed first.
  CHECK(judged({stored("b", 5, 1), stored("c", 9, 9), stored("d", 3, 9)},
               {stored("b", 5, 2), stored("c", 6, 1), stored("d", 4, 1)},
               {stored("b", 5, 1), stored("c", 6, 1), stored("d", 4, 1)}) ==
        Names{"1: d c", "2: b"});
  // A learner does not decide between two voters.
  CHECK(find_divergences({{kA, {{stored("k", 5, 1)}}}, {kB, {}}, {kC, {}, false}}, 2)
            .front()
            .member == raft::kNoNode);
  // Two of five are not a majority, even if the others do not respond.
  CHECK(find_divergences({{kA, {{stored("k", 5, 1)}}}, {kB, {{stored("k", 5, 1)}}}, {kC, {}}}, 5)
            .front()
            .member == raft::kNoNode);
}

TEST_CASE("a key beyond the end of a truncated list is not treated as missing") {
  const std::vector<MemberKeys> lists = {
      {kA, {{stored("a", 2, 1), stored("b", 3, 1)}, true}},
      {kB, {{stored("a", 2, 1), stored("b", 3, 1), stored("c", 4, 1)}}},
      {kC, {{stored("a", 2, 1), stored("b", 3, 1), stored("c", 4, 1)}}}};
  CHECK(find_divergences(lists, 3).empty());
}

TEST_CASE("an offline edit of the database is reported with its key and member") {
  PeerCluster cluster;
  REQUIRE(!cluster.leader().empty());
  for (int i = 0; i < 20; ++i) put(cluster, "k" + std::to_string(i), "v");
  const std::int64_t revision = put(cluster, "here\n\"", "sound");
  cluster.world.run_for(std::chrono::seconds(20));
  const std::string name = cluster.follower();
  const raft::NodeId member = cluster.id(name);
  CHECK(found(cluster, member, 0));
  CHECK_FALSE(logged(cluster, member, ""));

  SUBCASE("another value, which stays because its checksum is valid") {
    edit(cluster, name, {revision, "here\n\"", "other"});
    CHECK(value(cluster, name, "here\n\"") == "other");
    CHECK(found(cluster, member, 1));
    CHECK(logged(cluster, member, "here\\n\\\""));
    cluster.world.run_for(std::chrono::seconds(20));
    CHECK(value(cluster, name, "here\n\"") == "other");
  }
  SUBCASE("a wrong value on the leader") {
    edit(cluster, name, {revision, "here\n\"", "other"});
    std::optional<Result<>> moved;
    cluster[cluster.leader()]->cluster().move_leader(member,
                                                     [&](Result<> r) { moved = std::move(r); });
    CHECK(found(cluster, member, 1));
    CHECK(cluster.leader() == name);
  }
  SUBCASE("a missing key") {
    edit(cluster, name, {revision - 1, "", ""});
    CHECK(found(cluster, member, 1));
    CHECK(logged(cluster, member, "k19"));
  }
  SUBCASE("an extra revision") {
    edit(cluster, name, {revision + 1, "stray", "bit"});
    put(cluster, "later", "v");  // gets a revision one higher on that member
    compact(cluster);
    CHECK(found(cluster, member, 2));
    CHECK(logged(cluster, member, "stray"));
  }
  CHECK(cluster[cluster.leader()]->maintenance().alarms().empty());
}

TEST_CASE("a restarted member is compared at a revision from after its restart") {
  PeerCluster cluster;
  REQUIRE(!cluster.leader().empty());
  const std::string name = cluster.follower();
  cluster.world.run_for(std::chrono::seconds(20));
  CHECK(found(cluster, cluster.id(name), 0));
  const std::int64_t revision = put(cluster, "later", "sound");
  edit(cluster, name, {revision, "later", "other"});
  cluster.world.run_for(std::chrono::seconds(6));  // exactly one more comparison
  CHECK(logged(cluster, cluster.id(name), "later"));
}

TEST_CASE("a member that first responds is compared at a revision from after that response") {
  PeerCluster cluster;
  put(cluster, "first", "v");
  const std::string name = cluster.follower();
  const raft::NodeId member = cluster.id(name);
  // The leader chooses a revision while the member replicates, but responds to no request.
  cluster.wire.connects = [&](const std::string&, const std::string& to, bool) {
    return to != PeerCluster::url(name);
  };
  cluster.world.run_for(std::chrono::seconds(20));
  const std::int64_t revision = put(cluster, "later", "sound");
  cluster.world.run_for(std::chrono::seconds(1));
  edit(cluster, name, {revision, "later", "other"});
  cluster.wire.connects = nullptr;
  CHECK(found(cluster, member, 1));
}

TEST_CASE("a compaction reveals a divergence in a running member") {
  PeerCluster cluster;
  REQUIRE(!cluster.leader().empty());
  put(cluster, "k", "v");
  cluster.world.run_for(std::chrono::seconds(20));
  const std::string name = cluster.follower();
  add_stray_key(cluster, name);
  put(cluster, "later", "v");
  cluster.world.run_for(std::chrono::seconds(20));
  CHECK(found(cluster, cluster.id(name), 0));
  compact(cluster);
  CHECK(found(cluster, cluster.id(name), 1));
  CHECK(logged(cluster, cluster.id(name), "stray"));
}

TEST_CASE("when two members differ, neither is blamed") {
  PeerCluster cluster(2);
  REQUIRE(!cluster.leader().empty());
  const std::int64_t revision = put(cluster, "k", "v");
  edit(cluster, cluster.follower(), {revision, "k", "w"});
  CHECK(found(cluster, raft::kNoNode, 1));
  CHECK(cluster[cluster.leader()].logger().contains("no majority agrees"));
}

TEST_CASE("a mismatch in the periodic corruption check also reports the keys") {
  PeerCluster cluster(3, [](Config& c) {
    c.compat = CompatLevel::k36;
    c.corrupt_check_time = std::chrono::seconds(30);
  });
  REQUIRE(!cluster.leader().empty());
  put(cluster, "k", "v");
  cluster.world.run_for(std::chrono::seconds(20));
  const std::string name = cluster.follower();
  add_stray_key(cluster, name);
  put(cluster, "later", "v");
  CHECK(found(cluster, cluster.id(name), 1));
  CHECK(cluster[cluster.leader()]->maintenance().alarms().size() == 1);
}
