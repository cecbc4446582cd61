#include "consensus/proposals/proposal_queue.h"

#include <doctest/doctest.h>

#include "truss/common/random.h"

namespace truss::server {

TEST_CASE("parked proposals are bounded in bytes") {
  const SystemClock clock;
  int rejected = 0;
  Waiters waiters;
  ProposalQueue queue(waiters, clock);
  const SharedBytes data = SharedBytes::copy(std::string(8 << 20, 'v'));
  for (std::uint64_t id = 1; id <= 100; ++id) {
    waiters.add(id, {}, [&rejected](const auto& result) { rejected += result ? 0 : 1; });
    queue.add({{id, data}});
    queue.park();
  }
  CHECK(rejected == 36);
}

TEST_CASE("proposals wait in order for a leader, unless their clients have stopped waiting") {
  raft::MemoryStorage log;
  raft::Snapshot start;
  start.metadata.index = raft::Index{1};
  start.metadata.term = raft::Term{1};
  start.metadata.conf_state.voters = {raft::NodeId(1), raft::NodeId(2)};
  REQUIRE(log.apply_snapshot(start));
  raft::Config config;
  config.id = raft::NodeId(1);
  SeededRandom random(1);
  NullLogger logger;
  const auto node = raft::RawNode::create(config, log, random, logger).value();

  Waiters waiters;
  const SystemClock clock;
  ProposalQueue queue(waiters, clock);
  const auto add = [&](std::uint64_t id) {
    waiters.add(id, {}, [](const Result<ApplyResponse>&) {});
    queue.add(std::vector<ProposalQueue::Proposal>{{id, SharedBytes::copy(std::to_string(id))}});
  };
  add(1);
  add(2);
  queue.propose(*node);
  add(3);
  queue.park();
  add(4);
  CHECK(queue.fresh() == 1);
  CHECK(waiters.size() == 4);
  waiters.answer(2, fail(Code::kDeadlineExceeded, "left"));

  raft::Message heartbeat;
  heartbeat.type = raft::MessageType::kHeartbeat;
  heartbeat.from = raft::NodeId(2);
  heartbeat.to = raft::NodeId(1);
  heartbeat.term = raft::Term{2};
  REQUIRE(node->step(std::move(heartbeat)));
  queue.propose(*node);
  CHECK(queue.empty());
  std::string forwarded;
  const raft::Ready& ready = node->ready();
  for (const raft::Message& message : ready.messages) {
    for (const raft::Entry& entry : message.entries) forwarded += entry.data.view();
  }
  CHECK(forwarded == "134");
}

}  // namespace truss::server
