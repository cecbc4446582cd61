#pragma once

#include <algorithm>
#include <deque>
#include <iterator>
#include <utility>
#include <vector>

#include "consensus/replication/unsynced_appends.h"
#include "truss/common/clock.h"
#include "truss/raft/status.h"
#include "truss/server/config.h"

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
/// Executor: raft.
class ForwardedProposals {
 public:
  explicit ForwardedProposals(const Config& config)
      : window_(config.heartbeat_interval * config.election_ticks()),
        request_timeout_(config.request_timeout()),
        max_held_bytes_(std::max<std::uint64_t>(config.max_unapplied_bytes(), 16 << 20)) {}

  /// Returns true if raft should get `proposal` now. Otherwise holds or drops it. `status` must be
  /// current, because an earlier message of the same iteration may have changed the role.
  bool admit(raft::Message& proposal, const raft::BasicStatus& status, bool log_is_full,
             MonoTime now) {
    const bool leads = status.soft_state.role == raft::Role::kLeader;
    const bool has_leader = status.soft_state.leader != raft::kNoNode;
    if (!leads && !may_relay(now)) {
      if (!has_leader && kept_.size() < kMaxHeld) {
        kept_.push_back({now + request_timeout_, std::move(proposal)});
      }
      return false;
    }
    if (leads && log_is_full) {
      if (held_bytes_ < max_held_bytes_) hold(std::move(proposal));
      return false;
    }
    const bool in_transfer = leads ? status.leader_transferee != raft::kNoNode : !has_leader;
    if (!in_transfer || !has_room()) return true;
    hold(std::move(proposal));
    return false;
  }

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
  /// The last term in which this member was the leader.
  raft::Term led_term() const { return led_term_; }

  bool holds_proposals() const { return !held_.empty(); }
  bool has_room() const { return held_.size() < kMaxHeld; }
  /// Small proposals of one sender share a message, so that they fit into the transport's queue.
  void hold(raft::Message message) {
    const std::uint64_t bytes = UnsyncedAppends::size_of(message.entries);
    held_bytes_ += sizeof(message) + bytes;
    const auto last =
        std::ranges::find(held_.rbegin(), held_.rend(), message.from, &raft::Message::from);
    if (last == held_.rend() || last->entries.size() >= kMaxSharedEntries ||
        UnsyncedAppends::size_of(last->entries) + bytes > kMaxSharedBytes) {
      return held_.push_back(std::move(message));
    }
    std::ranges::move(message.entries, std::back_inserter(last->entries));
  }
  /// Returns the held proposals and forgets them.
  std::vector<raft::Message> take() {
    held_bytes_ = 0;
    return std::exchange(held_, {});
  }

 private:
  static constexpr std::size_t kMaxHeld = 1024;
  static constexpr std::size_t kMaxSharedEntries = 256;
  static constexpr std::uint64_t kMaxSharedBytes = 256 << 10;
  struct Kept {
    MonoTime until;
    raft::Message message;
  };

  void drop_expired(MonoTime now) {
    while (!kept_.empty() && kept_.front().until <= now) kept_.pop_front();
  }

  const Duration window_;  ///< one election timeout
  const Duration request_timeout_;
  const std::uint64_t max_held_bytes_;
  raft::Term led_term_;
  MonoTime last_tick_;
  MonoTime doubt_until_;  ///< after a pause, this member's leadership is unconfirmed until then
  MonoTime relay_until_;  ///< proposals may be passed to another leader until then
  std::vector<raft::Message> held_;  ///< these wait for a transfer to end, or for space in the log
  std::uint64_t held_bytes_ = 0;
  std::deque<Kept> kept_;  // These may not be relayed, and wait for this member's next term.
};

}  // namespace truss::server
