#pragma once

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/replication/append_throttle.h"
#include "consensus/replication/heartbeat_mark.h"

namespace truss::server {

/// Decides when a follower responds to heartbeats, which depends on the kind of its leader.
///
/// A Truss leader gets each response immediately, with `reject` set unless AppendThrottle invites
/// entries. An etcd leader ignores `reject`, and repeats its unacknowledged entries for every
/// response. As in etcd, a response to it therefore waits for the sync that is in progress, and a
/// member that would not store the entries stays silent.
///
/// Invariant: an etcd leader gets a response only if it has reset this member's election timer
/// since the last tick. It takes the response as a promise not to elect another member for an
/// election timeout, and renews leases on that basis.
///
/// Executor: raft.
class HeartbeatResponder {
 public:
  static constexpr std::size_t kMaxHeld = 16384;

  /// The condition of this member.
  struct Load {
    MonoTime now;
    bool blocked = false;                    ///< it cannot accept entries
    bool resuming = false;                   ///< it has just returned from a stall
    std::optional<std::uint64_t> syncing{};  ///< identifies the append that the WAL is syncing
  };

  HeartbeatResponder(Duration heartbeat_interval, Duration election_timeout)
      : throttle_(heartbeat_interval, election_timeout) {}

  AppendThrottle& throttle() { return throttle_; }
  /// Whether the leader of `term` is known to be Truss.
  bool leader_is_truss(raft::Term term) const { return marked_term_ == term; }
  void record_heartbeat(const raft::Message& heartbeat) {
    if (is_marked(heartbeat)) marked_term_ = std::max(marked_term_, heartbeat.term);
  }
  void record_timer_reset() { timer_is_fresh_ = true; }
  void record_tick() { timer_is_fresh_ = false; }
  /// Records that a sync has ended, so the responses that waited for it are due.
  void record_sync() { due_ = !held_.empty(); }

  /// Returns true if `response` may be sent now. Otherwise holds or drops it.
  bool admit(raft::Message& response, const Load& load) {
    if (leader_is_truss(response.term)) {
      response.reject = throttle_.respond(load.now, load.blocked, load.syncing) !=
                        AppendThrottle::Response::kInvite;
      return true;
    }
    // An etcd leader needs a quorum of responses to the same heartbeat, so each response is
    // normally kept. Only after a stall, on a full disk or at kMaxHeld is only the newest kept.
    if (load.resuming || throttle_.lacks_space() || held_.size() == kMaxHeld) held_.clear();
    if (!load.blocked) held_.push_back(std::move(response));
    return false;
  }

  bool holds_responses() const { return !held_.empty(); }
  /// Returns the held responses that may be sent now. `term` is this member's term.
  std::vector<raft::Message> release(raft::Term term, const Load& load) {
    if (held_.empty() || (load.syncing && !due_) || load.resuming || !timer_is_fresh_) return {};
    due_ = false;
    std::vector<raft::Message> responses = std::exchange(held_, {});
    if (throttle_.respond(load.now, load.blocked) == AppendThrottle::Response::kDecline) return {};
    std::erase_if(responses, [term](const raft::Message& m) { return m.term != term; });
    return responses;
  }

 private:
  AppendThrottle throttle_;
  raft::Term marked_term_;  // the last term whose leader is Truss
  std::vector<raft::Message> held_;
  bool due_ = false;             ///< a sync has ended since the held responses arrived
  bool timer_is_fresh_ = false;  ///< the election timer was reset since the last tick
};

}  // namespace truss::server
