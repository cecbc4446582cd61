#pragma once

#include <chrono>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <vector>

#include "truss/common/executor.h"
#include "truss/raft/types.h"

namespace truss::server {

/// Lets a leader of five or more voters confirm reads and lease renewals with only a quorum.
///
/// Raft starts a round by sending every follower a heartbeat with a new context. This policy sends
/// the heartbeats to the fastest followers, and holds the others until the round completes or is
/// overdue. It only delays or drops messages, so raft alone decides which responses count.
///
/// States:
/// - Measuring: all heartbeats pass. Each tick enters this state. The first round that completes
///   shows which followers are the fastest, and how long they take.
/// - Selecting: only those followers are asked. If they take twice as long as measured, the held
///   heartbeats are sent, and all followers are asked until the next tick.
///
/// Invariant: a heartbeat is held for at most twice kMaxRound, and that happens at most once per
/// tick. If a quorum needs longer than kMaxRound, all followers are always asked.
///
/// Executor: raft.
class ReadQuorum {
 public:
  static constexpr Duration kMaxRound = std::chrono::milliseconds(2);
  static constexpr Duration kMinTimeout = std::chrono::milliseconds(1);

  /// `conf` is the current membership. `send` receives the heartbeats that were held.
  ReadQuorum(raft::NodeId self, const raft::ConfState& conf, const Clock& clock, Executor& executor,
             std::function<void(std::vector<raft::Message>)> send)
      : self_(self), conf_(conf), clock_(clock), executor_(executor), send_(std::move(send)) {}

  /// Returns whether `heartbeat` is sent now. Otherwise takes it.
  bool admit(raft::Message& heartbeat);
  void record_response(const raft::Message& response);
  /// Call this before raft's tick, whose heartbeats must reach every follower.
  void tick();

 private:
  static constexpr std::size_t kMinVoters = 5;
  static constexpr std::size_t kMaxRounds = 64;

  struct Round {
    raft::Term term;
    SharedBytes context;
    MonoTime began;
    bool asks_all;
    std::set<raft::NodeId> responders{};
  };

  bool is_voter(raft::NodeId id) const;
  void restart_timer();
  void release();

  const raft::NodeId self_;
  const raft::ConfState& conf_;
  const Clock& clock_;
  Executor& executor_;
  const std::function<void(std::vector<raft::Message>)> send_;
  std::deque<Round> rounds_;                    // the incomplete ones, oldest first
  std::set<raft::NodeId> fastest_;              // empty while measuring
  Duration timeout_{};                          // for a round of `fastest_`
  bool was_overdue_ = false;                    // since the last tick
  std::map<raft::NodeId, raft::Message> held_;  // A response to the newest covers all rounds.
  TimerId timer_ = TimerId::kNone;
};

}  // namespace truss::server
