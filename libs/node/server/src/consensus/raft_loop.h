#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "consensus/append_throttle.h"
#include "consensus/explainer.h"
#include "consensus/fault_detector.h"
#include "consensus/forwarded_proposals.h"
#include "consensus/handover.h"
#include "consensus/leader_transfers.h"
#include "consensus/lease_handover.h"
#include "consensus/link_watch.h"
#include "consensus/log_retention.h"
#include "consensus/lost_data_guard.h"
#include "consensus/outdated_acks.h"
#include "consensus/proposal_admission.h"
#include "consensus/proposal_queue.h"
#include "consensus/read_index.h"
#include "consensus/space_gate.h"
#include "consensus/state_machine.h"
#include "consensus/unapplied_entries.h"
#include "consensus/wal_thread.h"
#include "members/removal.h"
#include "members/this_member.h"
#include "requests/waiters.h"
#include "truss/common/check.h"
#include "truss/common/executor.h"
#include "truss/lease/lessor.h"
#include "truss/raft/raw_node.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

/// The consensus loop. Each turn takes everything that has come in, as one batch, feeds it to the
/// raft core, and passes on what the core wants done: messages to the peers and appends to the WAL
/// thread at the same time, committed entries to the state machine. An entry that a majority has
/// made durable is applied without waiting for this member's own WAL.
///
/// A turn is short and waits for nothing, so what the other threads of a put's way bring
/// (proposals, messages of peers, durable appends, applied entries) is taken by them, when their
/// own turn ends, if the loop sleeps.
///
/// Full-behaviour of its mailbox: proposals beyond kMaxQueuedBytes are refused; messages of peers
/// beyond kMaxQueuedMessages, or their payload beyond kMaxQueuedBytes, are dropped and counted:
/// raft sends again.
/// Lives on: raft executor; functions marked *any* may be called from any thread that holds no
/// lock.
class RaftLoop final : public TransportSink, public WalThread::Listener {
 public:
  static constexpr std::size_t kMaxQueuedBytes = 256U << 20;
  static constexpr std::size_t kMaxQueuedMessages = 16384;  ///< etcd: 4096 a peer

  struct Parts {
    ThisMember& member;
    Executor& executor;
    Waiters& waiters;
    WalThread& wal;
    lease::Lessor& lessor;
    Removal& removal;
    std::unique_ptr<raft::MemoryStorage> storage;
    raft::Index applied;  ///< of the snapshot that the log begins behind
    LostDataGuard::History history;
    FaultDetector::Database database;
  };
  /// Errors: those of raft::RawNode::create.
  static Result<std::unique_ptr<RaftLoop>> create(Parts parts);

  /// Who applies what is committed from now on. Once, before anything comes in.
  void apply_to(StateMachine& machine) { machine_ = &machine; }
  /// Starts ticking. Thread: any, once.
  void start();
  /// Takes no more, finishes what is queued, fails what waits. After its executor has stopped.
  void shut();

  /// Queues an entry's bytes. False, and nothing queued, if the mailbox is full. Thread: any.
  bool propose(ProposalQueue::Proposal proposal);
  /// Queues a membership change, its id in it. Thread: any.
  void propose(raft::ConfChange change, Requester requester);
  /// Thread: any.
  void read(ReadIndexRounds::Callback done);
  /// Like read(), but does not wait for the apply loop. Thread: any.
  void confirm_leader(ReadIndexRounds::Callback done);
  /// Entries up to `index` have been applied. Thread: any.
  void applied(raft::Index index, std::vector<raft::Message> responses);
  /// A conf change entry was applied; node id 0 if it was refused. In log order, before the
  /// applied() that covers it. Thread: any.
  void apply_conf_change(raft::ConfChange change);
  /// A snapshot of this member is on disk: entries well before it may be forgotten. Thread: any.
  void snapshot_saved(raft::Snapshot snapshot);
  /// A received snapshot whose database is on disk and fit. Thread: any.
  void step_snapshot(raft::Message message);
  /// Hands leadership to `target`; `done` when that one leads, with leader_changed if another does,
  /// or after the request timeout.
  /// Thread: any.
  void transfer_leader(raft::NodeId target, ReadIndexRounds::Callback done);
  /// Handles the previous leader's LeaseTimes message. Thread: any.
  void take_over_leases(ByteView message, cluster::ExtensionReply reply);
  /// Lets all but two ticks of an election time-out pass, unless there is a leader. Thread: any.
  void advance_election();
  /// Sends `peer` a snapshot that raft has not asked for, if this member leads. Thread: any.
  void offer_snapshot(raft::NodeId peer);
  SpaceGate& space_gate() { return space_gate_; }
  /// Makes the gate count entries, beginning with those after `stored`. Before start().
  void enable_space_gate(raft::Index stored, std::function<void()> remeasure);
  /// Thread: raft.
  const LostDataGuard& lost_data() const {
    check_owner();
    return lost_data_;
  }
  /// Thread: raft.
  RaftPosition position() const { return {conf_, sole_voter(), applied_}; }
  /// Looks at the core. Thread: raft.
  raft::RawNode& node() {
    check_owner();
    return *node_;
  }
  /// Runs `task` on the raft thread in order with the functions above. Thread: any.
  void run(Task task);
  /// Like run(), but wakes no thread. `task` runs before any later work, within a tick. Thread:
  /// any.
  void defer(Task task);

  void receive(raft::Message message) override;
  void receive_all(std::vector<raft::Message> messages) override;
  void report_unreachable(raft::NodeId peer) override;
  void report_down(raft::NodeId peer) override;
  void report_snapshot(raft::NodeId peer, bool delivered) override;
  void removed() override;
  void appended(std::vector<WalThread::Job> jobs) override;

 private:
  struct MessageQueue {
    std::vector<raft::Message> messages;
    std::size_t bytes = 0;  // payload
  };
  /// The proposals of the next batch.
  struct Batch {
    std::vector<ProposalQueue::Proposal> own;
    std::size_t own_bytes = 0;
    MessageQueue forwarded;

    bool empty() const { return own.empty() && forwarded.messages.empty(); }
  };
  struct Inbox {
    std::vector<Task> tasks;
    MessageQueue received;
    Batch batch;
    std::vector<ReadIndexRounds::Callback> reads;
    std::vector<ReadIndexRounds::Callback> confirmations;
    std::uint64_t messages_lost = 0;  // there was no room
  };

  explicit RaftLoop(Parts parts);
  /// shut() runs the last tasks after the executor has stopped.
  void check_owner() const { TRUSS_CHECK(executor_.is_current() || shut_); }

  // raft_inbox.cc
  /// Where the next turn runs. kNo: on the loop's own thread. kYes: on the caller's, if the loop
  /// sleeps. kWithRound: the same, but not while round_is_open(). kDeferred: in the next turn or
  /// tick that happens anyway.
  enum class Hurry : std::uint8_t { kNo, kYes, kWithRound, kDeferred };
  /// False, and nothing put, once shut.
  template <class Add>
  bool put(Add add, Hurry hurry = Hurry::kNo);
  static void queue(Inbox& in, raft::Message message);
  bool round_is_open() const;
  void note_round();
  Inbox take_inbox();
  void schedule(Hurry hurry);
  bool has_waiting_work();

  void take_appended(std::vector<WalThread::Job> jobs);
  void take_applied(raft::Index index, std::vector<raft::Message> responses);
  void turn();
  void tick();
  void sync_commit_index();
  void note_tick(MonoTime now);
  void step(raft::Message message);
  void note_lost(std::uint64_t messages);
  bool reaches_leader() const;
  void propose_entries();
  void propose_changes();
  void pump();
  void handle(raft::Ready& ready);
  void dispatch(raft::MessageList& messages);
  void note_append(const WalThread::Job& job);
  void state_term(raft::Message& request) const;
  bool is_durable(const WalThread::Job& job) const;
  void settle(WalThread::Job& job);
  void note_heartbeat(raft::NodeId to);
  void note_soft_state(const raft::SoftState& state);
  void send_back(std::vector<raft::Message> responses);
  void step_own(std::vector<raft::Message>& responses);
  void send(std::vector<raft::Message> messages);
  void stand_if_alone();
  void note_alone();
  bool sole_voter() const;
  void divert_snapshot(raft::Message message);
  void check_transfers(bool give_up_all = false);

  // raft_health.cc
  void check_health(MonoTime now);
  void observe(const raft::Message& message);
  void restrict_campaigns();
  void restrict_early_apply();
  std::uint64_t queued_bytes() const { return unsynced_.bytes() + storage_->payload_bytes(); }
  bool is_backlogged() const;
  bool log_is_full() const { return unapplied_.bytes() > member_.config.max_unapplied_bytes(); }
  bool is_blocked() const { return faults_.wal_is_hung() || is_backlogged(); }
  bool admit_append(raft::Message& message);
  bool throttle(raft::Message& heartbeat_response);
  void hold_response(raft::Message response);
  void release_held_responses();

  // raft_failover.cc
  void note_leader_heartbeat(const raft::Message& heartbeat);
  void note_new_leader();
  void tick_failover(MonoTime now);
  bool is_resuming();
  bool postpones_transfer(raft::Message& message);
  bool withholds_proposal(raft::Message& message);
  void step_forwarded();

  // raft_space.cc
  bool admit_forwarded(raft::Message& message);

  const ThisMember& member_;
  Executor& executor_;
  Clock& clock_;
  Logger& logger_;
  Transport& transport_;
  LiveStatus& status_;
  Waiters& waiters_;
  ProposalQueue proposals_;
  WalThread& wal_;
  LeaseHandover leases_;
  Removal& removal_;
  StateMachine* machine_ = nullptr;  // set before anything comes in
  const raft::NodeId self_;
  const Duration tick_;
  const std::uint64_t election_ticks_;
  std::unique_ptr<raft::MemoryStorage> storage_;
  std::unique_ptr<raft::RawNode> node_;
  ReadIndexRounds reads_;
  LostDataGuard lost_data_;

  raft::SoftState soft_;
  RepeatedAcks repeated_acks_;
  std::map<raft::NodeId, MonoTime> heartbeats_;  // the last one sent to each, while leading
  raft::ConfState conf_;
  raft::Index replayed_;       // committed at start: conf changes up to here may be missing
  raft::Index applied_;        // as the apply thread reported
  raft::Index last_appended_;  // the last entry that was passed to the WAL thread
  raft::Index first_own_;      // first entry of the term that this member leads
  raft::Index shared_commit_;  // the commit index at the last membership change
  raft::Term marked_term_;     // the last term whose leader marked its heartbeats
  bool heard_leader_ = false;  // in this turn
  ForwardedProposals forwarded_{tick_ * election_ticks_, member_.config.request_timeout()};
  raft::Term leader_term_;   // the last term in which a leader was known
  MonoTime leader_down_at_;  // the last report that the leader is down
  MonoTime proposed_at_;     // the last call of propose_entries()
  bool resuming_ = false;
  MonoTime stranded_until_;  // proposals that were sent to earlier leaders fail after this time
  LeaderTransfers transfers_{member_};
  MonoTime next_tick_;
  raft::Index commit_at_tick_;
  raft::Index synced_commit_;  // the last one that sync_commit_index() has asked for

  const Duration election_timeout_;
  Explainer explainer_;
  UnsyncedAppends unsynced_{member_.config.max_unsynced_bytes};
  UnappliedEntries unapplied_;
  AppendThrottle throttle_{tick_, election_timeout_};
  std::vector<raft::Message> held_responses_;  // to the heartbeats of an etcd leader
  bool responses_due_ = false;                 // The sync for which they were held has ended.
  FaultDetector faults_;
  LinkWatch links_;
  Handover handover_;
  bool had_heartbeat_ = false;
  std::optional<raft::Message> postponed_transfer_;
  Ticks leader_silent_for_ = 0;
  bool election_timer_is_fresh_ = false;  ///< The leader has reset it since the last tick.
  raft::Index cluster_commit_;            // as the leader last mentioned it

  SpaceGate space_gate_{clock_, election_timeout_};
  ProposalAdmission admission_{member_, space_gate_, waiters_, proposals_};
  LogRetention retention_;

  std::mutex mutex_;  // guards the mailbox below
  Inbox inbox_;
  int appends_out_ = 0;           // jobs that the WAL thread will bring back
  bool has_uncommitted_ = false;  // among the entries of those jobs
  bool scheduled_ = false;
  bool shut_ = false;
};

}  // namespace truss::server
