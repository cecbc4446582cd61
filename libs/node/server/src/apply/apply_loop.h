#pragma once

#include <atomic>
#include <deque>
#include <mutex>
#include <set>
#include <span>
#include <vector>

#include "consensus/loop/raft_loop.h"
#include "requests/waiters.h"
#include "snapshots/snapshots.h"
#include "truss/apply/applier.h"
#include "truss/apply/membership_applier.h"
#include "truss/common/log_rate_limit.h"

namespace truss::server {

/// The replicated state machine: applies committed entries in log order, and responds to the
/// clients that wait for them on this member. Entries about members and versions go to the
/// MembershipApplier, and all others go to the Applier. The loop also decides when to save a
/// snapshot, prepares snapshots for followers, and installs snapshots from the leader.
///
/// RaftLoop queues jobs, each of which holds entries or one snapshot. If several snapshots are
/// queued, only the newest one is installed.
///
/// States:
/// - Idle: no job is queued.
/// - Running: each task applies one job, and reports the applied index to RaftLoop.
/// - Waiting: the backend's batch is full, or the next job changes the voters and the WAL has not
///   synced its commit index yet. Raft's limit on unapplied bytes bounds the queue meanwhile.
/// - Paused: a received database is being installed, the database is being committed for an
///   outgoing snapshot, or a repair has called pause_for_repair().
///
/// Invariants:
/// - Entries are applied without gaps. A gap, or an entry that cannot be decoded, ends the process.
/// - All changes of one entry go into one bolt transaction, together with the consistent index.
/// - An entry at or below the database's consistent index is a replay after a restart. It changes
///   only the in-memory membership, because the database already contains its effects.
/// - A new voter, or the removal of another member, is applied only after the WAL has synced a
///   commit index that covers it.
///
/// Executor: apply. The public functions may be called from any thread.
class ApplyLoop final : public StateMachine {
 public:
  /// The maximum number of outgoing snapshots that may wait in the queue.
  static constexpr std::size_t kMaxSends = 16;

  /// Receives the events that background maintenance (Upkeep) reacts to. Thread: apply; an
  /// implementation must only post work.
  class Listener {
   public:
    virtual ~Listener() = default;
    /// This member applied the first entry of a term that it leads.
    virtual void leads() = 0;
    /// A snapshot from the leader has replaced this member's state.
    virtual void snapshot_installed() = 0;
    /// The quota was exceeded, so a NOSPACE alarm should be raised.
    virtual void out_of_space() = 0;
  };
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    Waiters& waiters;
    mvcc::WalGate& wal;
    mvcc::Backend& backend;
    mvcc::Store& store;
    lease::Lessor& lessor;
    auth::AuthStore& auth_store;
    Alarms& alarms;
    const Quota& quota;
    RaftLoop& raft;
    Snapshots& snapshots;
    Removal& removal;
    Listener& listener;
    raft::SnapshotMark snapshot;  ///< the newest `.snap` file; applying starts after it
    Executor& response_executor;  ///< runs the large reads for the responses to writes
  };
  explicit ApplyLoop(Dependencies dependencies);

  void apply(ApplyJob job) override;
  bool send_snapshot(raft::Message message) override;

  /// Runs `paused` between two jobs, and applies nothing until resume_after_repair(). Thread: any.
  void pause_for_repair(Task paused);
  /// Ends the pause. `replaced` says that the store has switched to another database file with the
  /// same contents. Thread: any.
  void resume_after_repair(bool replaced);

 private:
  /// Serves the queued snapshot messages, and then applies at most one job.
  void turn();
  raft::Index unsynced_change(const ApplyJob& job) const;
  void sync_change(raft::Index index);
  void schedule_next();
  void schedule();
  /// Nothing is applied until resume().
  void pause() { paused_ = true; }
  void resume();  // any thread
  void apply_job(ApplyJob& job);
  void apply_entries(std::span<const raft::Entry> entries);
  void apply_entry(const raft::Entry& entry, const Result<LogRequest>& request);
  /// Advances the consistent index to an entry that the database lacks.
  void advance_consistent_index(const raft::Entry& entry);
  void log_promotions(const std::vector<raft::NodeId>& stale);
  void apply_normal(const raft::Entry& entry, const Result<LogRequest>& request, bool unapplied);
  void record_slow(const raft::Entry& entry, const LogRequest& request, Duration took);
  bool apply_request(const LogRequest& request, bool unapplied);
  bool apply_to_data(const LogRequest& request);
  Change prepare_change(const LogRequest& request) const;
  void report_change(const LogRequest& request, Change change);
  void on_became_leader();
  void apply_conf_change(const raft::Entry& entry, bool unapplied);
  void record_peer(const raft::ConfChange& change, const Member& peer);
  void replace_peers(const std::vector<Member>& before);
  void record_legacy(const raft::Entry& entry, const LegacyRequest& request);
  void snapshot_if_due();

  // apply_snapshot.cc
  raft::Snapshot present_snapshot() const;
  void serve_sends();
  void put_back(std::vector<raft::Message> sends);
  void skip_to_newest(raft::Snapshot& snapshot);
  void begin_install(raft::Snapshot snapshot);
  void finish_install(const raft::Snapshot& snapshot);
  void report_skipped_revisions(std::int64_t first);
  Result<> load_installed(const raft::Snapshot& snapshot);

  void log_members(bool unapplied);
  void check_version(const std::string& version);
  /// Ends the process, because this member cannot reach the same state as the others.
  [[noreturn]] void diverged(const raft::Entry& entry, const std::string& why) const;

  const Dependencies p_;
  ThisMember& member_;
  Membership& membership_;
  Logger& logger_;
  LiveStatus& status_;
  const CompatLevel level_;
  MembershipApplier cluster_;
  Applier applier_;
  LogRateLimit slow_applies_;
  std::shared_ptr<RequestOrigin> origin_;     // the origin of the current entry, or null
  std::vector<Result<LogRequest>> requests_;  // reused by apply_entries()
  /// Responses to membership changes, by request ID. They are sent after raft has been told the
  /// applied index, because until then raft would silently drop the client's next change.
  std::vector<std::pair<std::uint64_t, Result<ApplyResponse>>> conf_responses_;
  const std::uint64_t snapshot_count_;
  raft::Index applied_;
  raft::Term term_;  // the term of the last applied entry
  raft::Index snapshot_index_;
  raft::Index synced_change_;               // the WAL durably records that this entry is committed
  std::set<raft::NodeId> promoted_before_;  // learners promoted by replayed entries
  bool legacy_seen_ = false;                // the log has a v2 request after the snapshot
  bool v2_key_seen_ = false;                // the warning about v2 keys was logged
  bool lowered_ = false;                    // the cluster version was lowered, so a snapshot is due
  bool paused_ = false;

  std::mutex mutex_;  // guards the mailbox below
  std::deque<ApplyJob> jobs_;
  std::vector<raft::Message> sends_;
  bool scheduled_ = false;  ///< a turn() is posted, running or waiting, so no other must be posted
};

}  // namespace truss::server
