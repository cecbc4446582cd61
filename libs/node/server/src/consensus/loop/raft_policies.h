#pragma once

#include <vector>

#include "consensus/failover/early_transfer.h"
#include "consensus/failover/fault_monitor.h"
#include "consensus/failover/leader_transfers.h"
#include "consensus/failover/lease_handover.h"
#include "consensus/failover/planned_stop.h"
#include "consensus/logging/delay_log.h"
#include "consensus/logging/leader_log.h"
#include "consensus/lost_data/lost_commit_guard.h"
#include "consensus/lost_data/lost_data_guard.h"
#include "consensus/proposals/disk_admission.h"
#include "consensus/proposals/forwarded_proposals.h"
#include "consensus/proposals/local_proposals.h"
#include "consensus/reads/read_quorum.h"
#include "consensus/reads/sole_member.h"
#include "consensus/replication/entry_backlog.h"
#include "consensus/replication/explainer.h"
#include "consensus/replication/heartbeat_responder.h"
#include "consensus/replication/log_retention.h"
#include "consensus/replication/outdated_acks.h"
#include "consensus/replication/snapshot_sender.h"
#include "consensus/replication/wal_thread.h"

namespace truss::server {

/// The list of everything that a member does beyond plain raft. Each policy is a class with its own
/// state. This class has no other state: it passes each event of RaftLoop to the policies, and
/// raft_policies.cc is the one place that defines their order.
///
/// To add a policy, declare it below, and call it from the events that it needs. A policy may drop,
/// hold or reorder any message from or to a peer, because the network may do the same. It needs a
/// bound on what it holds.
/// - An inbound message is held in admit_inbound(), and released with RaftContext::step. It then
///   passes admit_inbound() again, so the policy must let it through.
/// - An outbound message is held in admit_outbound(), and released with send(). Acknowledgments,
///   votes and vote requests pass only send().
/// - Timers belong in after_tick(), unless they must affect raft's own tick.
///
/// Executor: raft.
class RaftPolicies {
 public:
  struct Dependencies {
    Waiters& waiters;
    lease::Lessor& lessor;
    Removal& removal;
    LostDataGuard::History history;
    FaultDetector::Database database;
    LostCommitGuard::Database committed_data;
  };
  RaftPolicies(RaftContext& raft, Dependencies dependencies);

  /// Returns whether raft gets `message` now. The policies may change or take it.
  bool admit_inbound(raft::Message& message);
  /// Returns whether a message to a peer that waits for no sync is sent now. The policies may
  /// change or take it.
  bool admit_outbound(raft::Message& message);
  /// Sends messages to the peers. Acknowledgments and votes arrive here after their sync.
  void send(std::vector<raft::Message> messages);

  /// Raft has accepted a message of this type and term.
  void after_step(raft::MessageType type, raft::Term term);
  /// An iteration has stepped its messages. See LocalProposals::add().
  void after_input(std::vector<ProposalQueue::Proposal> fresh, bool heard_leader);
  /// `lateness` is how long after its scheduled time the tick runs.
  void before_tick(MonoTime now, Duration lateness);
  void after_tick(MonoTime now);
  /// Logs what has lasted, at most once per election timeout.
  void log_state(MonoTime now);
  void before_output();
  void after_output();
  /// The role or the leader has changed. `previous` holds the earlier ones.
  void on_role_change(const raft::SoftState& previous);
  /// `job` is about to be passed to the WAL.
  void on_append(const WalThread::Job& job);
  /// The WAL has synced some jobs, and their responses have been sent.
  void after_sync();
  /// RaftContext::applied has advanced.
  void on_applied();
  /// The transport reports that the process of `peer` has ended.
  void on_peer_down(raft::NodeId peer);

  LostDataGuard lost_data;
  LostCommitGuard lost_commit;
  EarlyTransfer early_transfer;
  FaultMonitor faults;
  EntryBacklog backlog;
  DiskAdmission disk_admission;
  LocalProposals proposals;
  ForwardedProposals forwarded;
  HeartbeatResponder responder;
  ReadQuorum read_quorum;
  RepeatedAcks repeated_acks;
  LogRetention retention;
  SnapshotSender snapshots;
  LeaseHandover leases;
  LeaderTransfers transfers;
  PlannedStop planned_stop;
  SoleMember sole_member;
  Explainer explainer;
  LeaderLog leader_log;
  DelayLog delay_log;

 private:
  void record_heartbeat(const raft::Message& heartbeat);
  void record_transfer();
  bool admit_forwarded(raft::Message& proposal);
  bool admit_append(raft::Message& append);
  void release_forwarded();
  void release_responses();
  void check_transfers();
  bool is_backlogged() const;
  HeartbeatResponder::Load load() const;

  RaftContext& raft_;
};

}  // namespace truss::server
