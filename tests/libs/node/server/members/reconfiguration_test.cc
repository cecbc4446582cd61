#include "members/reconfiguration.h"

#include <doctest/doctest.h>

#include "peer_cluster.h"
#include "truss/bolt/bolt.h"
#include "truss/cluster/member_json.h"
#include "truss/common/testing/memory_logger.h"
#include "truss/schema/buckets.h"
#include "truss/schema/membership.h"
#include "truss/server/errors.h"

/// Adding, promoting, updating and removing members of a running cluster.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

/// A table of since when each peer has been reachable.
struct Reach final : Transport {
  std::map<raft::NodeId, MonoTime> since;
  void start(TransportSink&) override {}
  void stop() override {}
  void send(std::vector<raft::Message>) override {}
  void send_snapshot(raft::Message, std::unique_ptr<cluster::SnapshotSource>) override {}
  void add_peer(raft::NodeId, const std::vector<std::string>&) override {}
  void remove_peer(raft::NodeId) override {}
  void update_peer(raft::NodeId, const std::vector<std::string>&) override {}
  MonoTime active_since(raft::NodeId id) const override {
    const auto it = since.find(id);
    return it == since.end() ? MonoTime{} : it->second;
  }
};

/// `S` a started voter, `u` one not started, `L` a learner; ids count from 1, which is this member.
std::vector<Member> members(std::string_view pattern) {
  std::vector<Member> out;
  for (const char c : pattern) {
    Member m{.id = raft::NodeId(out.size() + 1)};
    m.is_learner = c == 'L';
    if (c != 'u') m.name = "m";
    out.push_back(std::move(m));
  }
  return out;
}

/// Peers connected for `seconds` each: -1 not at all.
struct Check {
  Reach reach;
  truss::testing::MemoryLogger logger;
  Reconfiguration view;
  Check(std::string_view pattern, const std::vector<int>& seconds,
        CompatLevel level = CompatLevel::k36)
      : view(members(pattern), raft::NodeId(1), reach, MonoTime(std::chrono::hours(1)), level,
             logger) {
    for (std::size_t i = 0; i < seconds.size(); ++i) {
      if (seconds[i] < 0) continue;
      reach.since[raft::NodeId(i + 2)] =
          MonoTime(std::chrono::hours(1)) - std::chrono::seconds(seconds[i]);
    }
  }
};

std::string text(const Result<>& result) { return result ? "" : result.error().message; }

const std::string kNotStarted = errors::member_not_enough_started().message;
const std::string kUnhealthy = errors::unhealthy().message;

}  // namespace

TEST_CASE("adding a member keeps a quorum of started voters") {
  CHECK(text(Check("S", {}).view.may_add(false)).empty());
  CHECK(text(Check("Su", {9}).view.may_add(false)) == kNotStarted);
  CHECK(text(Check("SS", {9}).view.may_add(false)).empty());
  CHECK(text(Check("SSu", {9, 9}).view.may_add(false)) == kNotStarted);
  CHECK(text(Check("SSu", {9, 9}).view.may_add(true)).empty());
}

TEST_CASE("a refused change of members is logged with those who are missing") {
  Check cut_off("SSS", {9, -1});
  CHECK(cut_off.view.may_remove(raft::NodeId(3)));
  CHECK(cut_off.logger.text().empty());
  CHECK(!cut_off.view.may_add(false));
  CHECK(!cut_off.view.may_remove(raft::NodeId(2)));
  Check unstarted("SuuL", {});
  CHECK(!unstarted.view.may_promote());
  const std::string log = cut_off.logger.text() + unstarted.logger.text();
  for (const char* const words :
       {"member add", "member remove", "member promote", "not-connected=", "not-started="}) {
    CHECK_MESSAGE(log.find(words) != std::string::npos, log);
  }
}

TEST_CASE("adding a member wants the voters connected: all of them at 3.4, a quorum later") {
  CHECK(text(Check("SSS", {9, 9}, CompatLevel::k34).view.may_add(false)).empty());
  CHECK(text(Check("SSS", {9, 4}, CompatLevel::k34).view.may_add(false)) == kUnhealthy);
  CHECK(text(Check("SSS", {9, -1}, CompatLevel::k34).view.may_add(true)) == kUnhealthy);
  CHECK(text(Check("SSS", {9, 9}).view.may_add(false)).empty());
  CHECK(text(Check("SSS", {9, 4}).view.may_add(false)) == kUnhealthy);  // 3 of 4 are needed
  CHECK(text(Check("SSSS", {9, 9, -1}).view.may_add(false)).empty());   // 3 of 5
  CHECK(
      text(Check("SSSL", {9, 9, -1}).view.may_add(false)).empty());  // a learner counts for nothing
}

TEST_CASE("removing a member keeps a quorum that is started and connected") {
  CHECK(text(Check("S", {}).view.may_remove(raft::NodeId(1))) == kNotStarted);
  CHECK(text(Check("SSS", {9, 9}).view.may_remove(raft::NodeId(3))).empty());
  CHECK(text(Check("SSS", {9, -1}).view.may_remove(raft::NodeId(3))).empty());  // it is down anyway
  CHECK(text(Check("SSS", {9, -1}).view.may_remove(raft::NodeId(2))) == kUnhealthy);
  CHECK(text(Check("SSS", {9, 4}).view.may_remove(raft::NodeId(2))) == kUnhealthy);
  CHECK(text(Check("SSu", {9, 9}).view.may_remove(raft::NodeId(2))) == kNotStarted);
  CHECK(text(Check("SSu", {9, -1}).view.may_remove(raft::NodeId(3))).empty());
  CHECK(text(Check("SL", {-1}).view.may_remove(raft::NodeId(2))).empty());
  // Asked of a learner that knows nobody well yet.
  CHECK(text(Check("LSS", {1, 1}).view.may_remove(raft::NodeId(3))) == kUnhealthy);
  CHECK(text(Check("LSS", {9, 9}).view.may_remove(raft::NodeId(3))).empty());
}

TEST_CASE("a promotion counts the learner as a started voter") {
  CHECK(text(Check("SL", {9}).view.may_promote()).empty());
  CHECK(text(Check("SuL", {9, 9}).view.may_promote()).empty());
  CHECK(text(Check("SuuL", {9, 9, 9}).view.may_promote()) == kNotStarted);
}

TEST_CASE("changes of members are refused until the peers have been connected for 5 s") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  const auto early = cluster.add(leader, "d");
  REQUIRE(!early);
  CHECK(early.error().message == "etcdserver: unhealthy cluster");
  cluster.settle();
  const auto same = cluster.add(leader, "a");
  REQUIRE(!same);
  CHECK(same.error().message == "etcdserver: Peer URLs already exists");
  CHECK(cluster.add(leader, "d"));
  CHECK(cluster.add(leader, "e"));
  const auto again = cluster.add(leader, "f");
  REQUIRE(!again);
  CHECK(again.error().message ==
        "etcdserver: re-configuration failed due to not enough started members");
}

TEST_CASE("without strict checks a cluster may be talked into anything") {
  PeerCluster cluster(3, [](Config& c) { c.strict_reconfig_check = false; });
  const std::string leader = cluster.leader();
  REQUIRE(cluster.add(leader, "d"));
  CHECK(cluster.add(leader, "e"));
}

TEST_CASE("a learner joins, may not lead, is promoted through a follower, and then may") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  cluster.settle();
  for (int i = 0; i < 50; ++i) REQUIRE(*cluster[leader].put("k" + std::to_string(i), "v"));
  const auto added = cluster.add(leader, "d", true);
  REQUIRE_MESSAGE(added, added.error().message);
  const raft::NodeId id = std::get<MembersResult>(added->result).changed.id;
  const auto second = cluster.add(leader, "e", true);
  REQUIRE(!second);
  CHECK(second.error().message == "etcdserver: too many learner members in cluster");
  const auto early = cluster.promote(cluster.follower(), id);
  REQUIRE(!early);
  CHECK(early.error().message ==
        "etcdserver: can only promote a learner member which is in sync with leader");

  REQUIRE_MESSAGE(cluster.join("d"), cluster.error("d"));
  REQUIRE(cluster["d"].run_until_ready());
  REQUIRE(cluster.run_until([&] { return cluster.same_hash(); }));
  CHECK(cluster["d"]->maintenance().status().is_learner);
  const auto moved = cluster.await<void>(
      [&](auto done) { cluster[leader]->cluster().move_leader(id, std::move(done)); });
  REQUIRE(!moved);
  CHECK(moved.error().message == "etcdserver: bad leader transferee");

  const auto promoted = cluster.promote(cluster.follower(), id);
  REQUIRE_MESSAGE(promoted, promoted.error().message);
  CHECK(std::get<MembersResult>(promoted->result).members.size() == 4);
  CHECK(!std::get<MembersResult>(promoted->result).changed.is_learner);
  REQUIRE(cluster.run_until([&] { return !cluster["d"]->maintenance().status().is_learner; }));
  CHECK(cluster.await<void>(
      [&](auto done) { cluster[leader]->cluster().move_leader(id, std::move(done)); }));
  CHECK(cluster.leader() == "d");

  const auto twice = cluster.promote(cluster.follower(), id);
  REQUIRE(!twice);
  CHECK(twice.error().message == "etcdserver: can only promote a learner member");
  const auto unknown = cluster.promote(cluster.follower(), raft::NodeId(77));
  REQUIRE(!unknown);
  CHECK(unknown.error().message == "etcdserver: member not found");
}

namespace {

/// What a fault of etcd 3.5 leaves behind: bolt has a promoted member as the learner that it was.
void make_learner_again(FileSystem& disk, const std::string& data_dir, raft::NodeId id) {
  const auto db = bolt::DB::open(disk, data_dir + "/member/snap/db", {}).value();
  auto tx = db->begin_write().value();
  auto members = tx.bucket(schema::bucket_name(schema::BucketId::kMembers)).value().value();
  const std::string key = schema::member_key(id.value());
  auto member = cluster::parse_member_json(members.get(key).value().value())->member;
  member.is_learner = true;
  REQUIRE(members.put(key, cluster::member_json(member)).has_value());
  REQUIRE(tx.commit().has_value());
}

}  // namespace

TEST_CASE("a member that bolt still has as a learner is put right at the next start") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  cluster.settle();
  const auto added = cluster.add(leader, "d", true);
  REQUIRE(added);
  const raft::NodeId id = std::get<MembersResult>(added->result).changed.id;
  REQUIRE(cluster.join("d"));
  REQUIRE(cluster["d"].run_until_ready());
  REQUIRE(cluster.run_until([&] { return cluster.same_hash(); }));
  REQUIRE(cluster.promote(leader, id));
  REQUIRE(cluster.run_until([&] { return !cluster["d"]->maintenance().status().is_learner; }));
  const auto restarted = [&](const std::string& says) {
    REQUIRE(cluster.start("d"));
    return cluster.run_until([&] { return cluster["d"].logger().contains(says); });
  };
  cluster.stop("d");
  CHECK(restarted("ignore already promoted member in v3store"));
  cluster.stop("d");
  make_learner_again(cluster.disk("d"), cluster.config("d").data_dir, id);
  CHECK(restarted("Forcibly apply member promotion request in v3store"));
  cluster.stop("d");
  CHECK(restarted("ignore already promoted member in v3store"));
}

TEST_CASE("a promotion waits for what another member has told already") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  cluster.settle();
  cluster[leader].apply_thread().hang(true);
  const auto added = cluster.add(cluster.follower(), "d", true);
  REQUIRE_MESSAGE(added, added.error().message);
  std::optional<Error> refused;
  cluster[leader]->cluster().promote(std::get<MembersResult>(added->result).changed.id,
                                     [&](Result<ApplyResponse> r) { refused = r.error(); });
  cluster.world.run_for(std::chrono::milliseconds(300));
  CHECK(!refused);
  cluster[leader].apply_thread().hang(false);
  REQUIRE(cluster.run_until([&] { return refused.has_value(); }));
  CHECK(*refused == errors::learner_not_ready());
}

TEST_CASE("a member is removed through one that has still to hear of it") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  const std::string behind = cluster.follower();
  cluster.settle();
  cluster[behind].apply_thread().hang(true);
  const auto added = cluster.add(leader, "d");
  REQUIRE_MESSAGE(added, added.error().message);
  std::optional<Result<>> removed;
  cluster[behind]->cluster().remove(
      std::get<MembersResult>(added->result).changed.id,
      [&](const Result<ApplyResponse>& r) { removed = r.transform([](const auto&) {}); });
  cluster.world.run_for(std::chrono::milliseconds(300));
  CHECK(!removed);
  cluster[behind].apply_thread().hang(false);
  REQUIRE(cluster.run_until([&] { return removed.has_value(); }));
  CHECK_MESSAGE(removed->has_value(), removed->error().message);
}

TEST_CASE("a member removed under load stops by itself, the others go on without it") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  const std::string victim = cluster.follower();
  cluster.settle();
  int answered = 0;
  for (int i = 0; i < 100; ++i) {
    cluster[leader]->kv().propose(Op::kPut, SimServer::put_body("k" + std::to_string(i), "v"),
                                  [&](Result<ApplyResponse> r) { answered += r ? 1 : 0; });
  }
  bool gone = false;
  const raft::NodeId id = cluster.id(victim);
  cluster[victim]->on_removed([&] { gone = true; });
  const auto removed = cluster.remove(leader, id);
  REQUIRE_MESSAGE(removed, removed.error().message);
  CHECK(std::get<MembersResult>(removed->result).members.size() == 2);
  CHECK(cluster[leader]->for_peers().is_removed(id));
  CHECK(!cluster.transport(leader).peers().contains(id));
  REQUIRE(cluster.run_until([&] { return gone; }, std::chrono::seconds(3)));
  cluster.stop(victim);
  CHECK(cluster.run_until([&] { return answered == 100; }));
  CHECK(*cluster[leader].put("after", "removal"));
  // Its id is banned for good, also for a member that starts on its old directory.
  REQUIRE(cluster.start(victim));
  gone = false;
  cluster[victim]->on_removed([&] { gone = true; });
  CHECK(cluster.run_until([&] { return gone; }, std::chrono::seconds(10)));
}

TEST_CASE("a member that was cut off while it was removed hears of it from its peers") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  const std::string victim = cluster.follower();
  cluster.settle();
  const raft::NodeId id = cluster.id(victim);
  cluster.kill(victim);
  cluster.world.run_for(std::chrono::seconds(1));
  REQUIRE(cluster.remove(leader, id));
  REQUIRE(cluster.start(victim));
  bool gone = false;
  cluster[victim]->on_removed([&] { gone = true; });
  CHECK(cluster.run_until([&] { return gone; }, std::chrono::seconds(10)));
}

TEST_CASE("a leader may remove itself: the others elect another") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  cluster.settle();
  bool gone = false;
  cluster[leader]->on_removed([&] { gone = true; });
  REQUIRE(cluster.remove(leader, cluster.id(leader)));
  REQUIRE(cluster.run_until([&] { return gone; }, std::chrono::seconds(3)));
  const MonoTime before = cluster.world.clock().now();
  cluster.stop(leader);
  CHECK(cluster.world.clock().now() - before < std::chrono::seconds(1));
  const std::string next = cluster.leader();
  REQUIRE(!next.empty());
  CHECK(next != leader);
  CHECK(*cluster[next].put("k", "v"));
}

TEST_CASE("a member's peer URLs are updated everywhere, transports too") {
  PeerCluster cluster;
  const std::string leader = cluster.leader();
  const std::string other = cluster.follower();
  const raft::NodeId id = cluster.id(other);
  cluster.wire.alias("http://new:1", PeerCluster::url(other));
  const auto updated = cluster.await<ApplyResponse>(
      [&](auto done) { cluster[other]->cluster().update(id, {"http://new:1"}, std::move(done)); });
  REQUIRE_MESSAGE(updated, updated.error().message);
  REQUIRE(cluster.run_until(
      [&] { return cluster.transport(leader).peers().at(id) == "http://new:1"; }));
  CHECK(*cluster[leader].put("k", "v"));
  const auto unknown = cluster.await<ApplyResponse>([&](auto done) {
    cluster[other]->cluster().update(raft::NodeId(5), {"http://x:1"}, std::move(done));
  });
  REQUIRE(!unknown);
  CHECK(unknown.error().message == "etcdserver: member not found");
}

TEST_CASE("a change of members waits for a leader as any request does") {
  PeerCluster cluster(3, [](Config& c) { c.strict_reconfig_check = false; });
  const std::string first = cluster.leader();
  const std::string other = cluster.follower();
  cluster.kill(first);
  cluster.run_until([&] { return cluster[other]->maintenance().status().leader == raft::kNoNode; });
  CHECK(cluster.add(other, "d"));
}

TEST_CASE("a membership change that immediately follows the response to another is not dropped") {
  truss::server::testing::PeerCluster cluster(1);
  REQUIRE(cluster["a"].run_until_ready());
  Cluster& membership = cluster["a"]->cluster();
  const raft::NodeId self = cluster.id("a");
  const auto second = cluster.await<ApplyResponse>([&](auto done) {
    membership.update(self, {"http://a:2"}, [&, done = std::move(done)](const auto& first) mutable {
      CHECK(first);
      membership.update(self, {"http://a:3"}, std::move(done));
    });
  });
  CHECK_MESSAGE(second, (second ? "" : second.error().message));
}

TEST_CASE("a removed leader stays until the only other voter knows of the removal") {
  PeerCluster cluster(2);
  const std::string leader = cluster.leader();
  const std::string other = cluster.follower();
  cluster.settle();
  REQUIRE(cluster.add(leader, "c", true));
  cluster.settle();
  REQUIRE_MESSAGE(cluster.join("c"), cluster.error("c"));
  cluster.settle();
  const raft::Index before = cluster[leader]->maintenance().status().applied;
  bool committed = false;
  cluster.wire.route = [&](const std::string&, const std::string& to, const raft::Message& m) {
    committed |= m.commit > before;
    const bool lost = committed && to == PeerCluster::url(other);
    return lost ? std::nullopt : std::optional<Duration>(std::chrono::milliseconds(1));
  };
  bool gone = false;
  cluster[leader]->on_removed([&] { gone = true; });
  REQUIRE(cluster.remove(leader, cluster.id(leader)));
  REQUIRE_FALSE(cluster.run_until([&] { return gone; }, std::chrono::seconds(3)));
  cluster.wire.route = nullptr;
  SUBCASE("the voter learns of it") {
    REQUIRE(cluster.run_until([&] { return gone; }, std::chrono::seconds(4)));
    cluster.stop(leader);
    CHECK(cluster.leader() == other);
    CHECK(*cluster[other].put("k", "v"));
  }
  SUBCASE("the voter stays down") {
    cluster.kill(other);
    CHECK(cluster.run_until([&] { return gone; }, std::chrono::seconds(15)));
  }
}
