#pragma once

#include <deque>
#include <utility>
#include <vector>

#include "consensus/unsynced_appends.h"
#include "truss/common/clock.h"
#include "truss/raft/types.h"

namespace truss::server {

/// Proposals that other members sent to this member as their leader. Raft drops proposals during a
/// leadership transfer, so they are held here until it ends. They also wait here while the leader
/// has too many unapplied entries.
///
/// This member cannot tell whether their clients still wait. It therefore passes them on to another
/// leader only within an election timeout after it was last a working leader. Otherwise a member
/// that returns from a pause or a partition would propose old writes over newer ones.
///
/// A leader that has lost its quorum may receive proposals much later. It keeps them for a request
/// timeout, and proposes them only if it wins the very next term. No other leader can then have
/// committed a newer write.
///
/// Lives on: raft thread.
class ForwardedProposals {
 public:
  ForwardedProposals(Duration election_timeout, Duration request_timeout)
      : window_(election_timeout), request_timeout_(request_timeout) {}

  void tick(MonoTime now, bool leads) {
    // After a long pause, a member may wrongly consider itself the leader.
    if (now - last_tick_ > 2 * window_) doubt_until_ = now + window_;
    last_tick_ = now;
    if (leads && now >= doubt_until_) relay_until_ = now + window_;
    drop_expired(now);
  }
  void elected(MonoTime now, raft::Term term) {
    doubt_until_ = {};
    relay_until_ = now + window_;
    drop_expired(now);
    if (led_term_ != raft::Term{} && term == led_term_ + 1) {
      for (Kept& kept : kept_) hold(std::move(kept.message));
    }
    kept_.clear();
    led_term_ = term;
  }
  /// Whether this member, which is not the leader, may pass a proposal on to the leader.
  bool may_relay(MonoTime now) const { return now < relay_until_; }

  bool has_room() const { return held_.size() < kMostHeld; }
  void hold(raft::Message message) {
    held_bytes_ += sizeof(message) + UnsyncedAppends::size_of(message.entries);
    held_.push_back(std::move(message));
  }
  std::uint64_t held_bytes() const { return held_bytes_; }
  /// Keeps a proposal that may not be relayed, in case this member is elected again.
  void keep(raft::Message message, MonoTime now) {
    if (kept_.size() < kMostHeld) kept_.push_back({now + request_timeout_, std::move(message)});
  }
  /// Returns the held proposals and forgets them.
  std::vector<raft::Message> take() {
    held_bytes_ = 0;
    return std::exchange(held_, {});
  }

 private:
  static constexpr std::size_t kMostHeld = 1024;
  struct Kept {
    MonoTime until;
    raft::Message message;
  };

  void drop_expired(MonoTime now) {
    while (!kept_.empty() && kept_.front().until <= now) kept_.pop_front();
  }

  const Duration window_;
  const Duration request_timeout_;
  raft::Term led_term_;  // the last term in which this member was the leader
  MonoTime last_tick_;
  MonoTime doubt_until_;
  MonoTime relay_until_;
  std::vector<raft::Message> held_;
  std::uint64_t held_bytes_ = 0;
  std::deque<Kept> kept_;
};

}  // namespace truss::server
