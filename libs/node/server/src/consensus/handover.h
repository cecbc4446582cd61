#pragma once

#include <map>
#include <set>
#include <vector>

#include "consensus/gauges.h"
#include "members/this_member.h"
#include "truss/raft/raw_node.h"

namespace truss::server {

/// Carries out the health policy's verdict on leadership.
///
/// A leader with a fault transfers leadership to the most up-to-date of the healthier voters. Raft
/// accepts no proposals during a transfer, so an attempt that does not succeed quickly is
/// cancelled, and the next voter is tried. A follower with a fault lets the others campaign first.
/// See docs/decisions/0025-slow-members.md.
///
/// Lives on: raft thread.
class Handover {
 public:
  explicit Handover(ThisMember& member);

  /// `link_is_broken` is LinkWatch::is_broken(). `leader_silent_for` is the time since the last
  /// message from a leader.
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
  HealthVerdict::Leadership verdict_;  ///< at the last tick
  bool holds_back_ = false;
  bool needed_ = false;  ///< a candidate lacks entries that this member has

  // The state of one spell as a leader with a fault.
  Ticks leading_for_ = 0;
  std::map<raft::NodeId, LagGauge> lags_;
  std::map<raft::NodeId, Ticks> slowest_acks_;
  std::set<raft::NodeId> tried_;  ///< in this round
  int rounds_ = 0;
  raft::NodeId target_;  ///< of the attempt in progress
  Ticks deadline_ = 0;   ///< of the attempt in progress
  Ticks vote_time_ = 0;  ///< what the target gets once it has all entries; 0 if it had them
  Ticks next_attempt_ = 0;

  std::size_t abdications_ = 0;
};

}  // namespace truss::server
