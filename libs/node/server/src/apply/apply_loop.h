#pragma once

#include <atomic>
#include <deque>
#include <mutex>
#include <set>
#include <span>
#include <vector>

#include "apply/applier.h"
#include "consensus/raft_loop.h"
#include "requests/waiters.h"
#include "snapshots/snapshots.h"

namespace truss::server {

/// Takes committed entries in order. Those about members and versions change the membership; all
/// others go to the Applier. Then it answers the waiting client. All changes of one entry go into
/// one bolt transaction, with its consistent index.
///
/// Entries at or below the db's consistent index (a replay after a restart) change the membership
/// in memory only: the db has them.
///
/// A snapshot received from the leader comes in the same order; a newer one behind it takes its
/// place. While its database is being opened, or a batch is being committed for a snapshot to be
/// sent, nothing else is applied.
///
/// To save a thread switch, the thread that committed a few small puts may apply them itself. That
/// thread also carries heartbeats, so this holds only for puts that don't read the db, and only
/// while the last job took less than a millisecond.
///
/// Full-behaviour: waits while the backend has no room; raft's quota of handed-out bytes bounds
/// what queues up meanwhile.
/// Lives on: apply executor; the functions of StateMachine may be called from any thread.
class ApplyLoop final : public StateMachine {
 public:
  static constexpr std::size_t kMaxSends = 16;

  /// What else applying brings about: Upkeep sees to it. Thread: apply; each only posts.
  class Listener {
   public:
    virtual ~Listener() = default;
    /// This member applied the first entry of a term that it leads.
    virtual void leads() = 0;
    /// A received snapshot has become the state.
    virtual void snapshot_installed() = 0;
    /// The quota was passed: a NOSPACE alarm should be raised.
    virtual void out_of_space() = 0;
  };
  struct Parts {
    ThisMember& member;
    Executor& executor;
    Waiters& waiters;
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
    raft::SnapshotMark snapshot;  ///< of the newest `.snap`; entries after it come
  };
  explicit ApplyLoop(Parts parts);

  void apply(ApplyJob job) override;
  bool send_snapshot(raft::Message message) override;

 private:
  void turn();
  void go_on();
  /// `light`: by whoever committed it, if the apply thread sleeps.
  void schedule(bool light = false);
  /// Nothing is applied until resume().
  void pause() { paused_ = true; }
  void resume();  // any thread
  void apply_job(ApplyJob& job);
  void apply_entries(std::span<const raft::Entry> entries);
  void apply_entry(const raft::Entry& entry, const Result<LogRequest>& request);
  void enter_fresh(const raft::Entry& entry);
  void tell_promotions(const std::vector<raft::NodeId>& stale);
  void apply_normal(const raft::Entry& entry, const Result<LogRequest>& request, bool fresh);
  void note_slow(const raft::Entry& entry, const LogRequest& request, Duration took);
  bool apply_request(const LogRequest& request, bool fresh);
  bool apply_to_data(const LogRequest& request);
  void take_the_lead();
  void apply_conf_change(const raft::Entry& entry);
  void note_peer(const raft::ConfChange& change, const Member& peer);
  void replace_peers(const std::vector<Member>& before);
  void apply_legacy(const LegacyRequest& request);
  void note_v2_key(const std::string& path);
  void snapshot_if_due();
  void store_versions();

  // apply_snapshot.cc
  raft::Snapshot present_snapshot() const;
  void serve_sends();
  void put_back(std::vector<raft::Message> sends);
  void skip_to_newest(raft::Snapshot& snapshot);
  void begin_install(raft::Snapshot snapshot);
  void finish_install(const raft::Snapshot& snapshot);
  Result<> load_installed(const raft::Snapshot& snapshot);

  void set_version(const std::string& version);
  void set_downgrade(const schema::Downgrade& info);
  void note_lower_version(const Version& before, const Version& now);
  [[noreturn]] void diverged(const raft::Entry& entry, const std::string& why) const;

  const Parts p_;
  ThisMember& member_;
  Membership& membership_;
  Logger& logger_;
  LiveStatus& status_;
  const CompatLevel level_;
  Applier applier_;
  std::vector<Result<LogRequest>> requests_;  // of apply_entries(), kept for its memory
  const std::uint64_t snapshot_count_;
  raft::Index applied_;
  raft::Term term_;  // of the last entry applied
  raft::Index snapshot_index_;
  bool attached_ = false;                   // the membership writes to bolt
  std::set<raft::NodeId> promoted_before_;  // by entries that the db has already
  bool legacy_seen_ = false;                // a v2 request lies in the log after the snapshot
  bool v2_key_seen_ = false;                // and one wrote a key, which was said
  bool lowered_ = false;  // the cluster version went down: a snapshot should say so
  bool paused_ = false;
  std::atomic<bool> brief_{true};  // the last job was

  std::mutex mutex_;  // guards the mailbox below
  std::deque<ApplyJob> jobs_;
  std::vector<raft::Message> sends_;
  bool scheduled_ = false;
};

}  // namespace truss::server
