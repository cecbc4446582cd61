#include "consensus/failover/fault_monitor.h"

#include <utility>

namespace truss::server {

FaultMonitor::FaultMonitor(RaftContext& raft, FaultDetector::Database database,
                           const lost_data::Permissions& may)
    : raft_(raft),
      may_(may),
      detector_(raft.member, database),
      links_(raft.member),
      transfer_(raft.member) {}

void FaultMonitor::tick(MonoTime now, Duration lateness, const UnsyncedAppends& unsynced,
                        bool sends_snapshot) {
  leader_silent_for_ = raft_.is_leader() ? 0 : leader_silent_for_ + 1;
  const bool hears_leader =
      std::cmp_less_equal(leader_silent_for_, raft_.member.config.election_ticks() / 2);
  detector_.tick({lateness, unsynced, cluster_commit_, hears_leader, sends_snapshot});
  links_.tick(*raft_.node, detector_);
  transfer_.tick(*raft_.node, links_.is_broken(), leader_silent_for_);
  restrict_campaigns();
  step_down_if_isolated();
  record_tick(now);
}

/// A transfer spares the cluster an election timeout, so it is tried first. An isolated member must
/// not remain the leader if that fails.
void FaultMonitor::step_down_if_isolated() {
  const bool must_yield = raft_.is_leader() && raft_.member.health.is_isolated();
  leads_isolated_for_ = must_yield ? leads_isolated_for_ + 1 : 0;
  if (std::cmp_greater(leads_isolated_for_, 2 * raft_.member.config.election_ticks())) {
    raft_.node->step_down();
  }
}

/// A long gap between ticks means that this member was suspended, and may have lost its role.
void FaultMonitor::record_tick(MonoTime now) {
  LiveStatus& status = raft_.member.status;
  const Config& config = raft_.member.config;
  const MonoTime before{Duration(status.ticked_at.load(std::memory_order_relaxed))};
  const auto count = now.time_since_epoch().count();
  if (now - before > ThisMember::kTicksOfGap * config.heartbeat_interval) {
    status.awake_since.store(count, std::memory_order_relaxed);
  }
  status.stalls.note_tick(before, now, config.heartbeat_interval, config.election_timeout);
  status.ticked_at.store(count, std::memory_order_release);
}

/// A candidate must sync its own vote, so a member whose WAL hangs could never win.
void FaultMonitor::restrict_campaigns() {
  const bool unfit = (wal_is_hung() && !raft_.is_sole_voter()) || transfer_.holds_back() ||
                     raft_.member.health.is_isolated();
  raft_.node->allow_campaigns(may_.campaign && !unfit && !is_stopping_);
}

/// A heartbeat's commit index never exceeds what this member has acknowledged. Only appends and
/// read indexes show how far the cluster is ahead.
void FaultMonitor::observe(const raft::Message& message) {
  using enum raft::MessageType;
  if (message.type == kHeartbeatResp) return links_.on_response(message);
  if (message.type == kTimeoutNow || asks_vote(message)) {
    transfer_.on_election_message(*raft_.node, message);
    return restrict_campaigns();
  }
  if (message.from != raft_.soft.leader) return;
  if (message.type == kApp || message.type == kHeartbeat) record_leader_contact();
  if (message.type == kApp) cluster_commit_ = message.commit;
  if (message.type == kReadIndexResp) cluster_commit_ = message.index;
}

std::optional<Duration> FaultMonitor::record_sent_heartbeat(raft::NodeId peer) {
  const MonoTime now = raft_.now();
  const Duration gap = now - std::exchange(heartbeats_.try_emplace(peer, now).first->second, now);
  if (gap <= 2 * raft_.member.config.heartbeat_interval) return std::nullopt;
  raft_.member.status.late_heartbeats.fetch_add(1, std::memory_order_relaxed);
  return gap;
}

}  // namespace truss::server
