#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/lost_data_guard.h"
#include "truss/recovery/commit_check.h"
#include "truss/recovery/lost_commit.h"
#include "truss/wal/sync_record.h"

namespace truss::server {

/// Stops this member if the cluster has lost entries that this member has committed, which can
/// happen if other members start on outdated directories. commit_check.h decides what proves that.
///
/// The guard examines each append and snapshot before raft does. It also asks each new leader about
/// the last committed entry, because a heartbeat describes no entry, and a snapshot only its last
/// one. If it does not know the leader yet, it asks the leader's followers. The terms of two
/// histories can agree, so it also compares the database of a snapshot with this member's own. On a
/// proof, it writes the marker file, notifies the peers and ends the process. The peers log the
/// report and export it as a metric, until the member is removed, or follows their leader again
/// because an operator has replaced its data.
///
/// Invariants:
/// - Raft never sees a message that conflicts with the committed log, and sees no message from any
///   peer once a conflict is proved.
/// - Raft sees a leader's snapshot only after that leader has responded, or cannot respond, and
///   after the databases have been compared.
///
/// Executor: raft.
class LostCommitGuard {
 public:
  /// Finds out whether this member's database and the one that was received for `snapshot` have
  /// forked (see history_comparison.h). `done` may run on any thread.
  using CompareDatabases =
      std::function<void(raft::Index snapshot, std::function<void(bool)> done)>;

  /// \param commit_is_inferred  the commit index at the start may stem from the database
  LostCommitGuard(RaftContext& raft, const LostDataGuard& lost_data, bool commit_is_inferred,
                  CompareDatabases compare_databases);

  /// Returns true if raft must not process `message` now. Call it for every message.
  bool intercepts(const raft::Message& message);
  void tick();

  /// Responds to a request to commit_check::kExtension. `record` supplies the terms of compacted
  /// entries. Errors: the body is malformed.
  Result<std::string> respond(ByteView body, const std::optional<wal::SyncRecord>& record) const;
  /// Handles a request to kLostCommitExtension. Errors: the body is malformed.
  Result<std::string> receive_report(ByteView body);

 private:
  struct Leadership {
    raft::NodeId leader{};
    raft::Term term{};

    friend bool operator==(const Leadership&, const Leadership&) = default;
  };
  /// The comparison with one leader. It describes this member at the time when it began.
  struct Check {
    Leadership with{};
    raft::SnapshotMark last{};                ///< the last committed entry
    std::optional<std::uint32_t> checksum{};  ///< of that entry, if it is a client's request
    bool must_have_last = false;  ///< the leader is wrong even if it merely lacks that entry
    std::optional<commit_check::Conflict> conflict{};  ///< a proof, whose cause is not known yet
    MonoTime delays_until{};
    int attempts_left = 0;
    MonoTime next_attempt{};
    raft::Index compared{};  ///< the snapshot whose database has shown no fork
    bool asking = false;
    bool responded = false;     ///< the leader has responded, or has rejected the request
    bool saw_snapshot = false;  ///< the leader has sent a snapshot

    bool is_open() const { return asking || attempts_left > 0; }
  };

  bool intercepts_leader(const raft::Message& message);
  bool delays_deposition(Leadership sender, raft::SnapshotMark last);
  bool hold(const raft::Message& message);
  void release();
  void begin_check(Leadership with, raft::SnapshotMark last,
                   std::optional<commit_check::Conflict> conflict);
  void ask();
  void on_responses(const std::vector<Result<std::string>>& bodies, bool from_leader);
  void compare_databases(raft::Index snapshot);
  void conclude(const commit_check::Response& response);
  void stop();
  void discard_received_databases() const;
  void examine_acknowledgment(const raft::Message& ack);
  void record_holder(raft::NodeId holder, raft::Index commit);
  void ask_holder(const Member& holder, std::uint64_t report);
  bool has_returned(const commit_check::Response& holder) const;

  commit_check::CommittedLog committed_log() const;
  raft::NodeId checked_leader() const;
  bool knows_commit_term(raft::Index commit) const;
  bool is_member(raft::NodeId id) const;
  std::optional<raft::Entry> stored_entry(raft::SnapshotMark mark) const;

  ThisMember& member_;
  RaftContext& raft_;
  const LostDataGuard& lost_data_;
  const bool commit_is_inferred_;
  const commit_check::Origin origin_;
  const CompareDatabases compare_databases_;

  Check check_;
  std::uint64_t checks_ = 0;         ///< counts the checks, to recognize outdated responses
  bool comparing_ = false;           ///< `compare_databases_` is running
  std::vector<raft::Message> held_;  ///< messages that wait for the end of `check_`
  Leadership ignored_;               ///< a leader of the cluster before a restore or a forced start
  /// The members that are known to hold lost commits, each with the number of its last report. The
  /// number is 0 for a member that sends no report, and thus keeps running on its own history.
  std::map<raft::NodeId, std::uint64_t> holders_;
  std::uint64_t reports_ = 0;
  MonoTime next_holder_poll_{};
};

}  // namespace truss::server
