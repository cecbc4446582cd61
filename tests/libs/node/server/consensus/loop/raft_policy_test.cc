#include <doctest/doctest.h>

#include <chrono>
#include <string>
#include <vector>

#include "consensus/context/raft_mailbox.h"
#include "consensus/failover/early_transfer.h"
#include "consensus/proposals/forwarded_proposals.h"
#include "consensus/replication/entry_backlog.h"
#include "consensus/replication/heartbeat_responder.h"
#include "truss/common/testing/sim_runtime.h"

/// The raft loop's mailbox and its message policies, each without a member.
namespace truss::server::policy_tests {
namespace {

using namespace std::chrono_literals;
using enum raft::MessageType;

constexpr raft::NodeId kSelf{1};
constexpr raft::NodeId kPeer{2};
const MonoTime kStart = MonoTime{} + 1h;

raft::Message message(raft::MessageType type, std::uint64_t term = 0) {
  raft::Message m;
  m.type = type;
  m.from = kPeer;
  m.term = raft::Term(term);
  return m;
}

std::vector<raft::Entry> entry(std::uint64_t index, std::size_t bytes) {
  std::vector<raft::Entry> entries(1);
  entries[0].index = raft::Index(index);
  entries[0].data = SharedBytes::copy(std::string(bytes, 'x'));
  return entries;
}

raft::BasicStatus status(raft::NodeId leader, raft::NodeId transferee = raft::kNoNode) {
  raft::BasicStatus out;
  out.soft_state.leader = leader;
  out.soft_state.role = leader == kSelf ? raft::Role::kLeader : raft::Role::kFollower;
  out.leader_transferee = transferee;
  return out;
}

/// A mailbox whose iterations record what they take.
struct Mailbox {
  ~Mailbox() { executor->stop(); }
  void iterate() {
    RaftMailbox::Input input = box.take();
    for (Task& task : input.tasks) task();
    messages += input.received.messages.size();
    const RaftMailbox::Batch batch = box.take_batch(uncommitted);
    if (!batch.empty()) batches.push_back(batch.own.size());
    box.record_uncommitted(uncommitted);
  }
  void append(bool replicates) {
    box.record_append(replicates);
    box.record_uncommitted(uncommitted = true);
  }
  void propose(Duration then = 100us) {
    REQUIRE(box.propose({1, SharedBytes::copy("put")}));
    world.run_for(then);
  }

  truss::testing::SimRuntime world{1};
  std::unique_ptr<Executor> executor = world.make_executor("raft");
  RaftMailbox box{kSelf, world.clock(), *executor, [this] { iterate(); }};
  bool uncommitted = false;
  std::size_t messages = 0;
  std::vector<std::size_t> batches;
};

}  // namespace

TEST_CASE("mailbox: a follower's proposals wait until the previous batch is synced or committed") {
  Mailbox f;
  f.propose();
  f.append(false);
  f.propose();
  f.propose();
  CHECK(f.batches == std::vector<std::size_t>{1});
  SUBCASE("synced") {
    f.box.complete([] {}, 1);
  }
  SUBCASE("committed") { f.box.record_uncommitted(f.uncommitted = false); }
  f.world.run_for(1ms);
  CHECK(f.batches == std::vector<std::size_t>{1, 2});
}

TEST_CASE("mailbox: other input does not release a leader's small batch") {
  Mailbox f;
  f.append(true);
  f.propose(500us);
  f.box.receive(message(kHeartbeatResp));
  f.propose(500us);
  CHECK(f.batches.empty());
  std::size_t expected = 2;
  SUBCASE("a commit does") {
    f.box.complete([&] { f.uncommitted = false; });
  }
  SUBCASE("twice the time of the sync does") {
    f.box.complete([] {}, 1);
    f.world.run_for(900us);
    CHECK(f.batches.empty());
  }
  SUBCASE("it does after the longest wait, so that a slow disk delays no client") {
    f.world.run_for(BatchWindow::kMaxWait);
    f.box.receive(message(kHeartbeatResp));
  }
  SUBCASE("it does for a large batch") {
    for (; expected < BatchWindow::kEnoughProposals; ++expected) f.propose(1us);
    f.box.receive(message(kHeartbeatResp));
  }
  f.world.run_for(200us);
  CHECK(f.batches == std::vector<std::size_t>{expected});
}

TEST_CASE("mailbox: a proposal that finds the log committed never waits") {
  Mailbox f;
  f.append(true);
  f.box.record_uncommitted(f.uncommitted = false);
  f.propose(1us);
  CHECK(f.batches.size() == 1);
}

TEST_CASE("mailbox: a peer cannot send a snapshot without data, or this member's own reports") {
  Mailbox f;
  raft::Message own_ack = message(kAppResp);
  own_ack.from = kSelf;
  raft::Message synced = message(kStorageAppendResp);
  synced.from = raft::kLocalAppendThread;
  f.box.receive_all({own_ack, synced, message(kSnap), message(kHeartbeat)});
  f.world.run_for(1ms);
  CHECK(f.messages == 1);
}

TEST_CASE("mailbox: a deferred task waits for other input, and reads fail after the close") {
  Mailbox f;
  bool ran = false;
  f.box.defer([&] { ran = true; });
  f.world.run_for(1s);
  CHECK_FALSE(ran);
  f.propose();
  CHECK(ran);
  f.box.close();
  bool failed = false;
  f.box.read([&](const Result<>& read) { failed = !read; });
  CHECK(failed);
}

TEST_CASE("early transfer: the campaign waits for the first heartbeat of the current term") {
  int delivered = 0;
  EarlyTransfer policy([&](const raft::Message& m) { delivered += m.type == kTimeoutNow ? 1 : 0; });
  const auto admit = [&](raft::Message m) { return policy.admit(m, raft::Term(5)); };
  CHECK_FALSE(admit(message(kTimeoutNow, 5)));
  CHECK(admit(message(kHeartbeat, 4)));
  CHECK(admit(message(kApp, 5)));
  CHECK(delivered == 0);
  CHECK(admit(message(kHeartbeat, 5)));
  CHECK(delivered == 1);
  CHECK(admit(message(kTimeoutNow, 5)));
}

TEST_CASE("heartbeat responder: a Truss leader learns immediately that entries are unwelcome") {
  HeartbeatResponder policy(100ms, 1s);
  raft::Message heartbeat = message(kHeartbeat, 5);
  mark_heartbeat(heartbeat);
  policy.record_heartbeat(heartbeat);
  for (const bool blocked : {true, false}) {
    raft::Message response = message(kHeartbeatResp, 5);
    CHECK(policy.admit(response, {.now = kStart, .blocked = blocked}));
    CHECK(response.reject == blocked);
  }
}

TEST_CASE("heartbeat responder: an etcd leader's response waits for the sync and a fresh timer") {
  HeartbeatResponder policy(100ms, 1s);
  const HeartbeatResponder::Load syncing{.now = kStart, .syncing = 7};
  raft::Message response = message(kHeartbeatResp, 5);
  policy.record_timer_reset();
  CHECK_FALSE(policy.admit(response, syncing));
  CHECK(policy.release(raft::Term(5), syncing).empty());
  policy.record_tick();
  policy.record_sync();
  CHECK(policy.release(raft::Term(5), syncing).empty());
  policy.record_timer_reset();
  SUBCASE("in its term") { CHECK(policy.release(raft::Term(5), syncing).size() == 1); }
  SUBCASE("in a later term") { CHECK(policy.release(raft::Term(6), syncing).empty()); }
}

TEST_CASE("forwarded proposals: a former leader relays them for one election timeout") {
  ForwardedProposals policy{Config{}};
  const auto admit = [&](const raft::BasicStatus& now, Duration after) {
    raft::Message proposal = message(kProp);
    proposal.entries = entry(0, 200 << 10);
    return policy.admit(proposal, now, false, kStart + after);
  };
  CHECK_FALSE(admit(status(kPeer), 0s));
  CHECK(policy.take().empty());
  policy.elected(kStart, raft::Term(2));
  CHECK(admit(status(kSelf), 0s));
  CHECK_FALSE(admit(status(kSelf, kPeer), 0s));
  CHECK_FALSE(admit(status(raft::kNoNode), 100ms));
  CHECK(policy.take().size() == 2);
  CHECK(admit(status(kPeer), 900ms));
  CHECK_FALSE(admit(status(kPeer), 1100ms));
  CHECK(policy.take().empty());
}

TEST_CASE("forwarded proposals: a second of small writes fits into a few messages") {
  ForwardedProposals policy{Config{}};
  for (std::uint64_t i = 0; i < 20'000; ++i) {
    raft::Message proposal = message(kProp);
    proposal.from = raft::NodeId(2 + i % 2);
    proposal.entries = entry(i, 100);
    REQUIRE_FALSE(policy.admit(proposal, status(kSelf, kPeer), false, kStart));
  }
  const std::vector<raft::Message> held = policy.take();
  CHECK(held.size() < 100);
  std::uint64_t next[] = {0, 1};
  for (const raft::Message& proposal : held) {
    std::uint64_t& expected = next[proposal.from.value() - 2];
    for (const raft::Entry& one : proposal.entries)
      expected += one.index.value() == expected ? 2 : 0;
  }
  CHECK(next[0] + next[1] == 40'001);
}

TEST_CASE("entry backlog: applied and overwritten entries no longer count") {
  Config config;
  config.max_unsynced_bytes = 1 << 10;
  const auto half = static_cast<std::size_t>(config.max_unapplied_bytes() / 2);
  EntryBacklog backlog(config);
  backlog.add(entry(1, half), false);
  CHECK_FALSE(backlog.blocks_proposals());
  backlog.add(entry(2, half), false);
  CHECK(backlog.blocks_proposals());
  SUBCASE("applied") { backlog.record_applied(raft::Index(1)); }
  SUBCASE("overwritten") { backlog.add(entry(2, 1), false); }
  SUBCASE("replaced by a snapshot") { backlog.add({}, true); }
  CHECK_FALSE(backlog.blocks_proposals());
}

}  // namespace truss::server::policy_tests
