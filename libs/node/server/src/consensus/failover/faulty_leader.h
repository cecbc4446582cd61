#pragma once

#include <map>
#include <set>
#include <vector>

#include "consensus/failover/gauges.h"
#include "state/this_member.h"
#include "truss/raft/raw_node.h"

namespace truss::server {

/// Moves leadership away from a member with a fault, such as a slow disk. The health policy decides
/// whether the member should yield and which voters are healthier, and this class acts on that
/// decision. See docs/decisions/0025-slow-members.md.
///
/// States of a leader that should yield:
/// 1. Waiting: it measures how quickly each follower acknowledges entries, for at least as long as
///    the policy says.
/// 2. Attempting: it transfers leadership to the best successor that it has not tried in this
///    round. Healthy voters come first, and among them the one with the most entries.
/// 3. Pausing: the attempt has missed its deadline and was cancelled. The next successor is tried
///    after a short pause. When all have been tried, the next round follows a growing pause.
///
/// If the leader's links are broken, no transfer could finish. The leader then tells a successor to
/// campaign, and steps down. A follower that should yield lets the others campaign first.
///
/// Invariants:
/// - At most one attempt is in progress. It has a deadline, because raft accepts no proposals
///   during a transfer.
/// - A follower holds back for at most two and a half election timeouts without a leader, because a
///   leader with a fault is better than none.
///
/// Executor: raft.
class FaultyLeaderTransfer {
 public:
  explicit FaultyLeaderTransfer(ThisMember& member);

  /// Call this on each raft tick. `link_is_broken` is LinkWatch::is_broken(). `leader_silent_for`
  /// is the time since the last message from a leader.
  void tick(raft::RawNode& node, bool link_is_broken, Ticks leader_silent_for);
  /// Whether this member should not campaign now.
  bool holds_back() const { return holds_back_; }
  /// Call this with each MsgTimeoutNow, MsgVote and MsgPreVote before raft sees it.
  void on_election_message(const raft::RawNode& node, const raft::Message& message);

 private:
  void lead(raft::RawNode& node, bool link_is_broken);
  void stop_leading();
  std::vector<const raft::Progress*> successors(const raft::Status& status, bool any_lag) const;
  bool others_form_quorum(const raft::Status& status) const;
  void begin_attempt(raft::RawNode& node, const raft::Status& status);
  void cancel_attempt(raft::RawNode& node, const raft::Status& status);
  void abdicate(raft::RawNode& node, const raft::Status& status);
  void log_attempt(raft::NodeId to);

  ThisMember& member_;
  const Ticks election_ticks_;
  Ticks now_ = 0;
  HealthDecision::Leadership verdict_;  ///< the policy's decision at the last tick
  bool holds_back_ = false;
  bool needed_ = false;  ///< this member must campaign, because a candidate lacks its entries

  // These fields describe the current period in which this member leads but should yield.
  Ticks leading_for_ = 0;
  std::map<raft::NodeId, LagGauge> lags_;
  std::map<raft::NodeId, Ticks> slowest_acks_;  ///< the recent peak of each follower's lag
  std::set<raft::NodeId> tried_;                ///< the successors that were tried in this round
  int rounds_ = 0;       ///< the rounds in which every successor has failed to take over
  raft::NodeId target_;  ///< the successor of the attempt in progress, if any
  Ticks deadline_ = 0;   ///< when that attempt is cancelled
  Ticks vote_time_ = 0;  ///< the time for the target's election after it has caught up
  Ticks next_attempt_ = 0;

  std::size_t abdications_ = 0;
};

}  // namespace truss::server
