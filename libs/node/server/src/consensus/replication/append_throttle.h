#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "truss/common/clock.h"

namespace truss::server {

/// Decides which of a follower's heartbeat responses invite the leader to send entries.
///
/// Raft takes each heartbeat response as a sign that unacknowledged entries were lost, and sends
/// them again, or a snapshot in their place. That suits etcd, whose followers respond only while
/// their disk works. A Truss follower responds without its disk, and every linearizable read can
/// cause a heartbeat. Without this throttle, a follower that cannot store entries would receive
/// them again for each read.
///
/// Executor: raft.
class AppendThrottle {
 public:
  enum class Response : std::uint8_t {
    kInvite,   ///< The leader may send entries.
    kTooSoon,  ///< The leader was invited a moment ago, and its entries may still be on their way.
    kDecline,  ///< This member would not store the entries.
  };

  AppendThrottle(Duration heartbeat_interval, Duration election_timeout)
      : shortest_pause_(heartbeat_interval / 2), longest_pause_(2 * election_timeout) {}

  /// `blocked` says that the member cannot take any entry until its disk or its apply loop moves.
  /// `syncing` identifies the append that the WAL is syncing, if any. No acknowledgment leaves
  /// before that sync ends, so a second invitation would repeat the entries of the first.
  Response respond(MonoTime now, bool blocked, std::optional<std::uint64_t> syncing = {}) {
    if (blocked || now - invited_at_ < backoff_) return Response::kDecline;
    if (now - invited_at_ < shortest_pause_) return Response::kTooSoon;
    if (syncing && syncing == invited_during_) return Response::kTooSoon;
    invited_at_ = now;
    invited_during_ = syncing;
    backoff_ = std::min(2 * backoff_, longest_pause_);
    return Response::kInvite;
  }
  /// The disk had no space for the leader's entries. Only another attempt shows whether they fit
  /// later, so the invitations continue with growing pauses.
  void record_refused() { backoff_ = std::max(backoff_, shortest_pause_); }
  bool lacks_space() const { return backoff_ > Duration{}; }
  /// The log has grown, or the disk has space again.
  void record_space() { backoff_ = {}; }

 private:
  const Duration shortest_pause_;
  const Duration longest_pause_;
  Duration backoff_{};
  MonoTime invited_at_ = MonoTime{} - longest_pause_;
  std::optional<std::uint64_t> invited_during_;
};

}  // namespace truss::server
