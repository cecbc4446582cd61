#include <doctest/doctest.h>

#include "peer_cluster.h"
#include "truss/server/errors.h"

/// What happens to requests when their leader or their client goes away. All times are simulated.
namespace truss::server::testing {
namespace {

using namespace std::chrono_literals;

struct FailoverCluster : PeerCluster {
  using Answer = std::shared_ptr<std::optional<Result<ApplyResponse>>>;

  FailoverCluster() : first(leader()) {
    settle();
    for (const char* name : {"a", "b", "c"}) {
      if (name != first) others.emplace_back(name);
    }
  }
  void crash_leader() {
    kill(first);
    for (const std::string& name : others) wire.report_down(url(name), url(first));
  }
  Answer put_later(const std::string& at, const std::string& key, const Requester& requester = {}) {
    auto answer = std::make_shared<Answer::element_type>();
    (*this)[at]->kv().propose(
        Op::kPut, SimServer::put_body(key, "v"), {},
        [answer](Result<ApplyResponse> result) { *answer = std::move(result); }, requester);
    return answer;
  }

  const std::string first;
  std::vector<std::string> others;
};

}  // namespace

TEST_CASE("requests on their way to a crashed leader end within three heartbeats") {
  FailoverCluster cluster;
  const std::string at = cluster.others.front();
  const raft::Term term = cluster[at]->term();
  const std::int64_t revision = cluster[at]->store().current_revision();
  cluster[cluster.first].pause(true);
  const auto lost = cluster.put_later(at, "lost");
  bool read = false;
  cluster[at]->kv().linearizable_read_notify([&](const Result<>& r) { read = r.has_value(); });
  cluster.world.run_for(10ms);
  cluster.crash_leader();
  const auto parked = cluster.put_later(at, "parked");
  cluster.world.run_for(300ms);
  CHECK(read);
  CHECK(parked->value().has_value());
  CHECK(lost->value().error() == errors::timeout_leader_fail());
  CHECK(cluster[at]->term() == term + 1);
  CHECK(cluster[at]->store().current_revision() == revision + 1);
}

TEST_CASE("a write that the crashed leader had replicated succeeds, and is applied once") {
  FailoverCluster cluster;
  const std::string at = cluster.others.front();
  const std::int64_t revision = cluster[at]->store().current_revision();
  cluster.wire.route = [&](const std::string&, const std::string& to, const raft::Message& m) {
    const bool ack = to == PeerCluster::url(cluster.first) && m.type == raft::MessageType::kAppResp;
    return ack ? std::nullopt : std::optional<Duration>(1ms);
  };
  const auto answer = cluster.put_later(at, "k");
  cluster.world.run_for(20ms);
  REQUIRE(!answer->has_value());
  cluster.crash_leader();
  cluster.world.run_for(10s);
  CHECK(answer->value().has_value());
  CHECK(cluster[at]->store().current_revision() == revision + 1);
}

TEST_CASE("a parked request is not proposed after its client has left") {
  FailoverCluster cluster;
  const std::string at = cluster.others.front();
  cluster.kill(cluster.first);
  const auto gone = std::make_shared<std::atomic<bool>>(false);
  const Requester leaving{gone};
  const auto patient = cluster.put_later(at, "patient");
  const auto canceled = cluster.put_later(at, "canceled", leaving);
  const auto late =
      cluster.put_later(at, "late", {.deadline = cluster.world.clock().now() + 200ms});
  std::vector<Code> codes;
  const auto note = [&](const Result<ApplyResponse>& r) {
    codes.push_back(r ? Code::kOk : r.error().code);
  };
  cluster[at]->leases().grant(7, 60, {}, note, leaving);
  cluster[at]->cluster().update(cluster.id(at), {"http://elsewhere:1"}, note, leaving);
  cluster.world.run_for(100ms);
  *gone = true;
  cluster.world.run_for(5s);
  CHECK(patient->value().has_value());
  CHECK(canceled->value().error().code == Code::kCanceled);
  CHECK(late->value().error().code == Code::kDeadlineExceeded);
  CHECK(codes == std::vector{Code::kCanceled, Code::kCanceled});
  CHECK(!cluster[at].get("canceled"));
  CHECK(!cluster[at].get("late"));
  CHECK(!cluster[at]->lessor().contains(lease::LeaseId{7}));
}

TEST_CASE("a member that resumes waits for the cancellation behind a request in its socket") {
  FailoverCluster cluster;
  const std::string at = cluster.others.front();
  cluster[at].pause(true);
  cluster.world.run_for(5s);
  const auto gone = std::make_shared<std::atomic<bool>>(false);
  const auto patient = cluster.put_later(at, "patient");
  const auto canceled = cluster.put_later(at, "canceled", {gone});
  cluster[at].pause(false);
  cluster.world.run_for(2ms);
  *gone = true;
  cluster.world.run_for(1s);
  CHECK(patient->value().has_value());
  CHECK(!cluster[at].get("canceled"));
}

TEST_CASE("a former leader does not pass on a proposal that reaches it long after its term") {
  FailoverCluster cluster;
  const std::string at = cluster.others.front();
  cluster.wire.route = [&](const std::string& from, const std::string&, const raft::Message& m) {
    const bool slow = from == PeerCluster::url(at) && m.type == raft::MessageType::kProp;
    return std::optional<Duration>(slow ? 10s : 1ms);
  };
  const auto old = cluster.put_later(at, "old");
  cluster.world.run_for(10ms);
  cluster[cluster.first].pause(true);
  cluster.world.run_for(5s);
  REQUIRE(old->has_value());
  cluster[cluster.first].pause(false);
  cluster.world.run_for(10s);
  CHECK(!cluster[at].get("old"));
}

TEST_CASE("a leader that lost its quorum proposes a late write only if it wins the next term") {
  Duration wait = 100ms;
  bool is_replaced = false;
  SUBCASE("it is elected again") {}
  SUBCASE("it is elected after the request timeout") { wait = 8s; }
  SUBCASE("another member leads in between") { is_replaced = true; }
  FailoverCluster cluster;
  const std::string first = cluster.first;
  const raft::Term term = cluster[first]->term();
  // Only proposals are delivered, and they arrive after the leader has stepped down.
  cluster.wire.route = [](const std::string&, const std::string&, const raft::Message& m) {
    return m.type == raft::MessageType::kProp ? std::optional<Duration>(4s) : std::nullopt;
  };
  (void)cluster.put_later(cluster.others.front(), "late");
  cluster.world.run_for(4s + wait);
  REQUIRE(cluster[first]->maintenance().status().leader == raft::kNoNode);

  const std::string winner = is_replaced ? cluster.others.back() : first;
  cluster.wire.route = [&](const std::string& from, const std::string&, const raft::Message& m) {
    const bool rival = m.type == raft::MessageType::kPreVote && from != PeerCluster::url(winner);
    return rival ? std::nullopt : std::optional<Duration>(1ms);
  };
  REQUIRE(cluster.leader() == winner);
  REQUIRE(cluster[winner]->term() == term + 1);
  if (is_replaced) {
    cluster[winner]->cluster().move_leader(cluster.id(first), [](const Result<>&) {});
  }
  cluster.world.run_for(1s);
  REQUIRE(cluster.leader() == first);
  CHECK(cluster[first].get("late").has_value() == (!is_replaced && wait < 1s));
}

TEST_CASE("a follower that restarts without pre-vote waits for the leader's heartbeats") {
  const auto without_pre_vote = [](Config& config) {
    config.pre_vote = false;
    config.election_timeout = 5 * config.heartbeat_interval;
  };
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    PeerCluster cluster(3, without_pre_vote, seed);
    const std::string leader = cluster.leader();
    const std::string follower = cluster.follower();
    cluster.world.run_for(1s);
    const raft::Term term = cluster[leader]->term();
    const MonoTime deaf_until = cluster.world.clock().now() + 150ms;
    cluster.wire.route = [&](const std::string&, const std::string& to, const raft::Message&) {
      const bool lost =
          cluster.world.clock().now() < deaf_until && to == PeerCluster::url(follower);
      return lost ? std::nullopt : std::optional<Duration>(1ms);
    };
    cluster.kill(follower);
    REQUIRE(cluster.start(follower));
    cluster.world.run_for(1s);
    CHECK(cluster[leader]->term() == term);
  }
}

TEST_CASE("forwarded writes survive a leadership transfer") {
  FailoverCluster cluster;
  cluster[cluster.first]->cluster().move_leader(cluster.id(cluster.others.back()),
                                                [](const Result<>&) {});
  std::vector<FailoverCluster::Answer> answers;
  for (int i = 0; i < 100; ++i) {
    answers.push_back(cluster.put_later(cluster.others.front(), std::to_string(i)));
    cluster.world.run_for(100us);
  }
  cluster.world.run_for(2s);
  REQUIRE(cluster.leader() == cluster.others.back());
  for (const auto& answer : answers) CHECK(answer->value().has_value());
}

TEST_CASE("a restarted member accepts a transfer only if a heartbeat confirms its log") {
  for (const bool on_older_copy : {false, true}) {
    CAPTURE(on_older_copy);
    FailoverCluster cluster;
    const std::string target = cluster.others.front();
    const raft::NodeId id = cluster.id(target);
    auto copy = cluster.disk(target).clone();
    REQUIRE(*cluster[cluster.first].put("key", "value"));
    cluster.settle();
    const raft::Index acknowledged = cluster[target]->maintenance().status().committed;
    bool transfer_sent = false;
    cluster.wire.route = [&](auto&, auto&, const raft::Message& message) {
      using enum raft::MessageType;
      if (message.type == kVote) CHECK(message.index >= acknowledged);
      transfer_sent = transfer_sent || message.type == kTimeoutNow;
      const bool involved = message.to == id || message.from == id;
      return involved && !transfer_sent ? std::nullopt : std::optional<Duration>(1ms);
    };
    cluster.kill(target);
    if (on_older_copy) cluster.replace_disk(target, std::move(copy));
    cluster.world.run_for(10ms);
    REQUIRE(cluster.start(target));
    cluster[cluster.first]->cluster().move_leader(id, [](const Result<>&) {});
    cluster.world.run_for(300ms);
    CHECK(transfer_sent);
    if (!on_older_copy) CHECK(cluster[target]->maintenance().status().is_leader);
    CHECK(cluster.run_until([&] { return cluster.same_hash(); }));
    cluster.wire.route = nullptr;
  }
}

}  // namespace truss::server::testing
