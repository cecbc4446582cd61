#include "consensus/replication/outdated_acks.h"

#include <doctest/doctest.h>

#include "sim_cluster.h"

/// Which acknowledgements a later one makes needless.
using namespace truss;
using namespace truss::server;
using namespace truss::server::testing;

namespace {

using raft::Message;
using raft::MessageType;

Message ack(std::uint64_t to, std::uint64_t index, std::uint64_t term = 5) {
  Message m;
  m.type = MessageType::kAppResp;
  m.to = raft::NodeId(to);
  m.term = raft::Term(term);
  m.index = raft::Index(index);
  return m;
}

Message refusal(std::uint64_t to, std::uint64_t index) {
  Message m = ack(to, index);
  m.reject = true;
  return m;
}

Message vote(std::uint64_t to) {
  Message m;
  m.type = MessageType::kVoteResp;
  m.to = raft::NodeId(to);
  m.term = raft::Term(5);
  return m;
}

/// What is left: `to:index` of acknowledgements, `to!index` of refusals, `to?` of votes.
std::string left(std::vector<Message> messages) {
  drop_outdated_acks(messages);
  std::string out;
  for (const Message& m : messages) {
    out += (out.empty() ? "" : " ") + std::to_string(m.to.value());
    if (m.type == MessageType::kVoteResp) {
      out += "?";
    } else {
      out += (m.reject ? "!" : ":") + std::to_string(m.index.value());
    }
  }
  return out;
}

}  // namespace

TEST_CASE("of several acknowledgements the last is enough") {
  CHECK(left({}).empty());
  CHECK(left({ack(1, 4)}) == "1:4");
  CHECK(left({ack(1, 4), ack(1, 5), ack(1, 9)}) == "1:9");
  CHECK(left({ack(1, 9), ack(1, 9)}) == "1:9");
}

TEST_CASE("but not for another member, another term, or more than it says") {
  CHECK(left({ack(1, 4), ack(2, 5)}) == "1:4 2:5");
  CHECK(left({ack(1, 4, 5), ack(1, 5, 6)}) == "1:4 1:5");
  CHECK(left({ack(1, 9), ack(1, 5)}) == "1:9 1:5");
}

TEST_CASE("and for nothing but acknowledgements, which keep their order") {
  CHECK(left({refusal(1, 4), ack(1, 5)}) == "1!4 1:5");
  CHECK(left({ack(1, 5), refusal(1, 8)}) == "1:5 1!8");
  CHECK(left({vote(1), ack(1, 4), vote(2), ack(1, 5), vote(1)}) == "1? 2? 1:5 1?");
}

TEST_CASE("what only told of a commit index needs no acknowledgement of its own") {
  RepeatedAcks repeated;
  const auto sent = [&](Message m, std::uint64_t committed) {
    std::vector<Message> messages{std::move(m)};
    repeated.drop(messages, raft::Index(committed));
    return !messages.empty();
  };
  CHECK(sent(ack(1, 5), 4));
  CHECK_FALSE(sent(ack(1, 5), 5));  // the leader said: 5 is committed
  CHECK(sent(ack(1, 6), 5));
  SUBCASE("but whoever asks again is answered") {
    CHECK(sent(ack(1, 6), 5));
    CHECK_FALSE(sent(ack(1, 6), 6));
    CHECK(sent(ack(1, 6), 6));
    CHECK(sent(ack(1, 6), 6));
  }
  SUBCASE("and so is the next of many commits without entries") {
    CHECK_FALSE(sent(ack(1, 6), 6));
    CHECK(sent(ack(1, 6), 7));
  }
  SUBCASE("another leader or term hears it for the first time") {
    CHECK(sent(ack(2, 6), 6));
    CHECK(sent(ack(2, 6, 6), 7));
  }
}

TEST_CASE("a follower whose disk answers again acknowledges all it wrote at once") {
  SimCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  REQUIRE(cluster.run_until_same());
  const std::string slow = SimCluster::other({leader});
  cluster[slow].hang_disk(true);
  for (int i = 0; i < 5; ++i) cluster.put_many(leader, 1, "k" + std::to_string(i) + ".");
  std::vector<raft::Index> acks;
  cluster.wire.tap = [&](const Message& m) {
    const bool one = m.type == MessageType::kAppResp && m.from == SimCluster::id_of(slow);
    if (one && !m.reject) acks.push_back(m.index);
  };
  cluster[slow].hang_disk(false);
  cluster.world.run_for(std::chrono::milliseconds(20));
  REQUIRE(cluster.run_until_same());
  REQUIRE(!acks.empty());
  CHECK(acks.size() <= 2);
  CHECK(acks.back() == cluster[slow]->maintenance().status().applied);
}

TEST_CASE("a leader that missed an acknowledgement is told again, whether it probes or not") {
  for (const bool probes : {false, true}) {
    CAPTURE(probes);
    SimCluster cluster;
    const std::string leader = cluster.leader();
    REQUIRE(!leader.empty());
    REQUIRE(cluster.run_until_same());
    const std::string follower = SimCluster::other({leader});
    cluster.kill(SimCluster::other({leader, follower}));  // now each commit needs the follower
    cluster.put_many(leader, 3);
    cluster.wire.block(SimCluster::url_of(follower), SimCluster::url_of(leader));
    bool answered = false;
    cluster[leader]->kv().propose(
        Op::kPut, SimServer::put_body("k", "v"),
        [&](const Result<ApplyResponse>& r) { answered = r.has_value(); });
    cluster.world.run_for(std::chrono::milliseconds(20));
    CHECK_FALSE(answered);
    cluster.wire.heal();
    if (probes) cluster.wire.break_off(SimCluster::url_of(leader), SimCluster::id_of(follower));
    const Duration two_heartbeats = std::chrono::milliseconds(210);
    CHECK(cluster.world.run_until([&] { return answered; }, two_heartbeats));
  }
}

TEST_CASE("a leader hands over to a follower whose only new acknowledgement was kept back") {
  SimCluster cluster;
  const std::string leader = cluster.leader();
  REQUIRE(!leader.empty());
  cluster.world.run_for(std::chrono::seconds(5));  // they have nothing more to say of themselves
  const std::string next = SimCluster::other({leader});
  // What it says of the entry gets lost, and so does what it is told of the commit.
  cluster.wire.tap = [&](const Message& m) {
    const bool one = m.type == MessageType::kAppResp && m.from == SimCluster::id_of(next);
    if (one) cluster.wire.isolate(SimCluster::url_of(next));
  };
  cluster.put_many(leader, 1);
  cluster.world.run_for(std::chrono::milliseconds(10));
  int answers = 0;
  cluster.wire.tap = [&](const Message& m) {
    answers += m.type == MessageType::kAppResp && m.from == SimCluster::id_of(next) ? 1 : 0;
  };
  cluster.wire.heal();
  bool moved = false;
  cluster[leader]->cluster().move_leader(SimCluster::id_of(next),
                                         [&](const Result<>& r) { moved = !!r; });
  cluster.world.run_for(std::chrono::milliseconds(5));
  CHECK(answers == 0);
  CHECK(cluster.world.run_until([&] { return moved; }, std::chrono::milliseconds(210)));
}
