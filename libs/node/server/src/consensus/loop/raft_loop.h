#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "consensus/context/raft_context.h"
#include "consensus/context/raft_mailbox.h"
#include "consensus/loop/raft_policies.h"
#include "consensus/reads/read_index.h"
#include "consensus/replication/wal_thread.h"
#include "truss/common/check.h"

namespace truss::server {

/// Drives the raft core (raft::RawNode), which does no I/O, and connects it to the peers, the WAL
/// and the state machine. It corresponds to etcd's raftNode. Everything that a member does beyond
/// plain raft is listed in RaftPolicies.
///
/// Other executors put their input into the RaftMailbox. iterate() takes that input, steps raft,
/// and hands out raft's output: appends to the WAL, messages to the transport, and committed
/// entries to the StateMachine. The leader thus replicates and syncs an entry in parallel. tick()
/// runs once per heartbeat interval, and drives raft's timers and those of the policies.
///
/// States: after create(), the owner calls apply_to(). The loop runs from start() until its
/// executor stops. After shut(), it drops all input, and reads fail. The role (follower, candidate
/// or leader) is kept in the core.
///
/// Invariants:
/// - An acknowledgment, a vote or a vote request is sent only after the WAL has synced the state
///   that it depends on.
/// - Raft's storage holds only synced entries.
/// - Only committed entries are applied. They need not be in this member's own WAL yet, unless
///   LostDataGuard forbids that or too many appends are unsynced.
///
/// Executor: raft. An iteration does not wait for the WAL, the database or the network, so the
/// thread that delivers input often runs it inline (docs/internals/threads.md). Unless a function
/// states otherwise, any thread that holds no lock may call it.
class RaftLoop final : public TransportSink, public WalThread::Listener {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    WalThread& wal;
    std::unique_ptr<raft::MemoryStorage> log;
    raft::Index applied;  ///< the index of the snapshot after which the log begins
    RaftPolicies::Dependencies policies;
  };
  /// Errors: those of raft::RawNode::create.
  static Result<std::unique_ptr<RaftLoop>> create(Dependencies dependencies);

  /// Sets the state machine that applies committed entries. Call it once, before any input arrives.
  void apply_to(StateMachine& machine) { raft_.machine = &machine; }
  /// Enables the DiskAdmission, and counts the entries after the index `stored` against its budget.
  /// Call it before start().
  void enable_disk_admission(raft::Index stored, std::function<void()> remeasure);
  /// Starts the ticks. Call it once.
  void start();
  /// Closes the mailbox, runs its remaining tasks, and fails the waiting reads and leadership
  /// transfers. Call it after the executor has stopped.
  void shut();

  /// Accepts proposals, reads and tasks.
  RaftMailbox& mailbox() { return mailbox_; }
  /// The policies and the raft core may be used only in a task of the mailbox.
  RaftPolicies& policies() { return policies_; }
  raft::RawNode& node() {
    check_executor();
    return *raft_.node;
  }

  /// Queues a membership change. `change.id` is the ID of its request.
  void propose(raft::ConfChange change, Requester requester);
  /// Reports that the entries up to `index` are applied. `responses` are those of the ApplyJob.
  void applied(raft::Index index, std::vector<raft::Message> responses);
  /// Reports an applied membership change. Its node ID is 0 if the change was rejected. Call it in
  /// log order, and before the applied() that covers the entry.
  void apply_conf_change(raft::ConfChange change);
  /// Reports that this member has saved a snapshot, so that old entries may be dropped from memory.
  void snapshot_saved(raft::Snapshot snapshot);
  /// Transfers leadership to `target`, and calls `done` when that member is the leader.
  /// Errors: leader_changed if another member is elected, timeout, stopped.
  void transfer_leader(raft::NodeId target, DoneCallback done);
  /// Calls `done` when this member can stop without losing a write; see PlannedStop. Call it once.
  void prepare_stop(DoneCallback done);
  /// Advances the election timer by two ticks less than an election timeout, unless a leader is
  /// known.
  void advance_election();
  /// See SnapshotSender::offer().
  void offer_snapshot(raft::NodeId peer);

  void receive(raft::Message message) override { mailbox_.receive(std::move(message)); }
  void receive_all(std::vector<raft::Message> all) override {
    mailbox_.receive_all(std::move(all));
  }
  void report_unreachable(raft::NodeId peer) override;
  void report_down(raft::NodeId peer) override;
  void report_snapshot(raft::NodeId peer, bool delivered) override;
  void removed() override { policies_.lost_data.report_removal(); }
  void appended(std::vector<WalThread::Job> jobs) override;

 private:
  explicit RaftLoop(Dependencies dependencies);
  /// shut() runs the last tasks after the executor has stopped.
  void check_executor() const { TRUSS_CHECK(raft_.executor.is_current() || mailbox_.is_closed()); }

  void iterate();
  void tick();
  void step(raft::Message message);
  void step_own(std::vector<raft::Message>& responses);
  void hand_out();
  void route(raft::MessageList& messages);
  void apply(raft::Message& message);
  void change_role(const raft::SoftState& state);
  bool needs_sync(const WalThread::Job& job) const;
  void on_persisted(WalThread::Job& job);
  void sync_commit_index();

  LiveStatus& status_;
  WalThread& wal_;
  RaftMailbox mailbox_;
  RaftContext raft_;
  ReadIndexRounds reads_;
  RaftPolicies policies_;
  MonoTime next_tick_;
  raft::Index commit_at_tick_;
  raft::Index synced_commit_;  // the last index that sync_commit_index() has requested
};

}  // namespace truss::server
