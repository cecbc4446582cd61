#pragma once

#include <utility>
#include <vector>

#include "truss/common/clock.h"
#include "truss/raft/types.h"

namespace truss::server {

/// Proposals that other members sent to this member as their leader. Raft drops proposals during a
/// leadership transfer, so they are held here until it ends.
///
/// This member cannot tell whether their clients still wait. It therefore passes them on to another
/// leader only within an election timeout after it was last a working leader. Otherwise a member
/// that returns from a pause or a partition would propose old writes over newer ones.
///
/// Lives on: raft thread.
class ForwardedProposals {
 public:
  explicit ForwardedProposals(Duration election_timeout) : window_(election_timeout) {}

  void tick(MonoTime now, bool leads) {
    // After a long pause, a member may wrongly consider itself the leader.
    if (now - last_tick_ > 2 * window_) doubt_until_ = now + window_;
    last_tick_ = now;
    if (leads && now >= doubt_until_) relay_until_ = now + window_;
  }
  void elected(MonoTime now) {
    doubt_until_ = {};
    relay_until_ = now + window_;
  }
  /// Whether this member, which is not the leader, may pass a proposal on to the leader.
  bool may_relay(MonoTime now) const { return now < relay_until_; }

  bool has_room() const { return held_.size() < kMostHeld; }
  void hold(raft::Message message) { held_.push_back(std::move(message)); }
  /// Returns the held proposals and forgets them.
  std::vector<raft::Message> take() { return std::exchange(held_, {}); }

 private:
  static constexpr std::size_t kMostHeld = 1024;

  const Duration window_;
  MonoTime last_tick_;
  MonoTime doubt_until_;
  MonoTime relay_until_;
  std::vector<raft::Message> held_;
};

}  // namespace truss::server
