#pragma once

#include <optional>
#include <set>
#include <vector>

#include "consensus/context/raft_context.h"
#include "consensus/failover/lease_handover.h"
#include "consensus/proposals/forwarded_proposals.h"
#include "members/version_poll.h"

namespace truss::server {

/// What a stopping leader knows about a voter that could succeed it.
struct SuccessorInputs {
  raft::NodeId id;
  std::optional<Condition> condition;  ///< nullopt if the voter has not reported it in time
  bool keeps_up = false;               ///< it replicates, and lacks few entries
  MonoTime connected_since;
};

/// Returns the voters in the order in which a stopping leader tries them: healthy ones, degraded
/// ones, those that did not report in time, those that lag, and failing ones. Within each group,
/// the voter that has been connected longest comes first, as in etcd.
std::vector<raft::NodeId> rank_successors(std::vector<SuccessorInputs> voters);

/// Lets a member stop without losing a write. See docs/decisions/0026-failover-and-leases.md.
///
/// States, after begin():
/// 1. Polling: a leader asks the other voters for their health, and keeps serving meanwhile.
/// 2. Transferring: it tries each successor once, until one takes over.
/// 3. Draining: followers forward writes to this member until they learn of the new term. This
///    member passes those writes on, until each follower has responded in a later term. That
///    response does not overtake writes, so no write of that follower is then on its way.
/// 4. Flushing: a read-index request follows the writes to the new leader. Its response shows that
///    the leader has received them.
///
/// A member that has recently been the leader starts at state 3, and any other is done immediately.
///
/// Invariants:
/// - No transfer begins after a request timeout, and each one ends within an election timeout.
/// - States 3 and 4 end when ForwardedProposals no longer relays, so they also take at most an
///   election timeout.
///
/// Executor: raft.
class PlannedStop {
 public:
  PlannedStop(RaftContext& raft, const ForwardedProposals& forwarded, const LeaseHandover& leases)
      : raft_(raft), forwarded_(forwarded), leases_(leases) {}

  /// Calls `done` when the member may stop. Call it once.
  void begin(DoneCallback done);
  /// Call this with each inbound message.
  void observe(const raft::Message& message);
  /// Call this in each iteration and each tick, before raft's output is handed out.
  void advance() {
    if (done_) proceed();
  }

 private:
  void proceed();
  void choose_successors(const std::vector<Member>& voters, const PolledVersions& reports);
  bool transfer();
  bool drain();
  void flush(raft::NodeId leader);
  bool is_too_slow(raft::NodeId successor) const;
  bool is_connected(raft::NodeId peer) const;

  RaftContext& raft_;
  const ForwardedProposals& forwarded_;
  const LeaseHandover& leases_;
  DoneCallback done_;                     // null unless the member is about to stop
  MonoTime deadline_;                     ///< no transfer begins after this time
  bool polling_ = false;                  ///< the health reports of the voters are outstanding
  std::vector<raft::NodeId> successors_;  // those that have not been tried, best first
  raft::NodeId target_;                   ///< the successor of the transfer in progress, if any
  MonoTime attempt_began_;
  std::set<raft::NodeId> drained_;  ///< the peers that have no forwarded write in flight
  MonoTime next_probe_;
  MonoTime next_flush_;
  bool flushed_ = false;  ///< the new leader has responded to flush()
};

}  // namespace truss::server
