#pragma once

#include <cstdint>
#include <set>

#include "consensus/failover/fault_detector.h"
#include "state/this_member.h"
#include "truss/raft/raw_node.h"

namespace truss::server {

/// Finds out whether this member's links carry entries as well as heartbeats, and reports the
/// result to Health.
///
/// When commits are slow, a leader pads a heartbeat with a context of several packets, which every
/// raft implementation echoes. A slow link, a slow follower and a large entry all let the padded
/// heartbeat through. A link that drops large packets does not. On TCP, the padded heartbeat then
/// also blocks the heartbeats behind it, so the followers elect another leader.
///
/// Executor: raft.
class LinkWatch {
 public:
  /// A context of at least this size belongs to a padded heartbeat.
  static constexpr std::size_t kPaddingBytes = 2 << 10;

  explicit LinkWatch(ThisMember& member);

  void tick(const raft::RawNode& node, const FaultDetector& faults);
  /// Call this with each response to a heartbeat.
  void on_response(const raft::Message& response) {
    if (response.context.size() == padded_heartbeat_.bytes && padded_heartbeat_.bytes > 0)
      count_echo(response.from);
  }
  /// Whether this leader cannot replicate, although a quorum responds to its heartbeats.
  bool is_broken() const { return broken_; }

 private:
  struct PaddedHeartbeat {
    std::size_t bytes = 0;  ///< 0: no padded heartbeat awaits its echoes
    Ticks age = 0;
    std::size_t echoes_needed = 0;
    std::set<raft::NodeId> silent{};  ///< the voters that have not echoed it
  };

  void watch_commits(const raft::RawNode& node, bool loaded);
  void watch_progress(const raft::Status& status);
  void send_padded_heartbeat(const raft::Status& status);
  void count_echo(raft::NodeId peer);
  void report(Condition condition, Ticks delay, raft::NodeId peer, const char* detail = "");

  ThisMember& member_;
  const Ticks election_ticks_;
  const Ticks slow_;  ///< a commit or an echo that takes this long is slow
  Ticks now_ = 0;

  LagGauge commit_;
  PaddedHeartbeat padded_heartbeat_;
  Ticks next_padded_heartbeat_ = 0;
  Ticks round_trip_ = 0;  ///< the time that the last padded heartbeat needed to reach a quorum
  Ticks echoed_at_ = 0;
  raft::NodeId slow_peer_;

  std::uint64_t matches_ = 0;  ///< the sum of the other voters' match indexes
  Ticks stalled_ = 0;          ///< the ticks since that sum last changed
  Ticks patience_ = 0;         ///< how long the entries in flight may take
  bool broken_ = false;
};

}  // namespace truss::server
