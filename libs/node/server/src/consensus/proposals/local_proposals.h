#pragma once

#include <vector>

#include "consensus/context/raft_context.h"
#include "consensus/lost_data/lost_data_machine.h"
#include "consensus/proposals/proposal_admission.h"
#include "consensus/proposals/proposal_queue.h"
#include "consensus/replication/entry_backlog.h"

namespace truss::server {

/// Decides when raft gets the proposals of this member's clients, and when those that were sent to
/// a former leader fail. The proposals wait in a ProposalQueue, which describes their states.
///
/// Invariants:
/// - Proposals wait while the leader is unknown or unreachable, because a proposal that is
///   forwarded to a dead leader is lost. They also wait while too many entries are unapplied, and
///   while the member may have lost data.
/// - A proposal fails because of a new leader only if no earlier entry can still be applied.
///
/// Executor: raft.
class LocalProposals {
 public:
  /// `may` holds the current permissions of the LostDataGuard.
  LocalProposals(RaftContext& raft, Waiters& waiters, DiskAdmission& gate,
                 const EntryBacklog& backlog, const lost_data::Permissions& may);

  /// Proposes `proposals` and the waiting ones, if that is possible now. `heard_leader` says that a
  /// message from the leader has just arrived, which shows that it is reachable.
  void add(std::vector<ProposalQueue::Proposal> proposals, bool heard_leader);
  void add(raft::ConfChange change, Requester requester);
  /// Proposes the waiting membership changes, if that is possible now.
  void propose_changes(bool heard_leader = false);
  void tick(MonoTime now);

  void record_leader_down() { leader_down_at_ = raft_.now(); }
  void record_new_leader();
  /// Fails the proposals that were sent to earlier leaders, once they can no longer be applied.
  void fail_orphaned(MonoTime now);

  bool empty() const { return queue_.empty(); }
  /// Whether proposals are delayed because the member has just returned from a stall.
  bool is_resuming() const { return resuming_; }
  /// See ProposalAdmission::awaits_failover().
  bool awaits_failover() { return admission_.awaits_failover(); }

 private:
  void propose(bool heard_leader = false);
  void detect_stall();
  bool reaches_leader(bool heard_leader) const;

  RaftContext& raft_;
  const EntryBacklog& backlog_;
  const lost_data::Permissions& may_;
  ProposalQueue queue_;
  ProposalAdmission admission_;
  MonoTime proposed_at_;  // the last call of propose()
  bool resuming_ = false;
  raft::Term leader_term_;   // the last term in which a leader was known
  MonoTime leader_down_at_;  // the last report that the leader is down
  MonoTime orphaned_until_;  // proposals that were sent to earlier leaders fail after this time
};

}  // namespace truss::server
