#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "consensus/lost_data/lost_commit_holders.h"
#include "consensus/lost_data/lost_commit_machine.h"
#include "consensus/lost_data/lost_data_guard.h"
#include "consensus/lost_data/lost_data_peers.h"
#include "consensus/lost_data/quorum_probe.h"
#include "consensus/lost_data/restore_point.h"
#include "truss/recovery/commit_check.h"
#include "truss/recovery/lost_commit.h"
#include "truss/wal/sync_record.h"

namespace truss::server {

/// Protects this member's committed entries from a leader of another history, which exists if some
/// members have started on outdated directories. commit_check.h finds conflicts, the state machine
/// in lost_commit_machine.h makes all decisions, and this class does its I/O.
///
/// The guard runs one machine for each recent leader. It examines each append and snapshot before
/// raft does. It also asks the leader about a committed entry, because a heartbeat describes no
/// entry, and a snapshot only its last one. The terms of two histories can agree, so it compares
/// the database of a snapshot with this member's own too.
///
/// Invariants:
/// - Raft never sees a message that conflicts with the committed log.
/// - Raft sees a leader's snapshot only after that leader has responded, or cannot respond, and
///   after the databases have been compared.
/// - While a heartbeat that suggests a loss of data waits for that response, this member takes part
///   in no election.
///
/// Executor: raft.
class LostCommitGuard {
 public:
  /// Finds out whether this member's database and the one that was received for `snapshot` have
  /// forked (see history_comparison.h). `done` may run on any thread.
  using CompareDatabases =
      std::function<void(raft::Index snapshot, std::function<void(bool)> done)>;

  struct Database {
    bool commit_is_inferred = false;  ///< the commit index at the start may stem from the database
    RestorePoint::CurrentRevision revision;
    CompareDatabases compare;
  };

  LostCommitGuard(RaftContext& raft, const LostDataGuard& lost_data, Database database);

  /// Returns true if raft must not process `message` now. Call it for every message.
  bool intercepts(const raft::Message& message);
  void tick();

  /// Responds to a request to kCommitCheckExtension. `record` supplies the terms of compacted
  /// entries. Errors: the body is malformed.
  Result<std::string> respond(ByteView body, const std::optional<wal::SyncRecord>& record) const;
  /// Handles a request to kLostCommitExtension. Errors: the body is malformed.
  Result<std::string> receive_report(ByteView body) { return holders_.receive_report(body); }

 private:
  struct Check {
    lost_commit::State state;
    std::vector<raft::Message> held{};        ///< a snapshot, if there is one, and then appends
    std::optional<raft::Message> deferred{};  ///< a heartbeat that suggests a loss of data
    QuorumProbe probe{};
  };

  bool admit_from_leader(const raft::Message& message);
  Check& begin_check(const lost_commit::Observations& facts);
  Check* find_check(const lost_commit::State& earlier);
  lost_commit::Observations observe(const raft::Message& message);
  bool handle(Check& check, lost_commit::Event event, lost_commit::Observations facts);

  void perform(Check& check, lost_commit::Action action, const raft::Message& message);
  void ask(const lost_commit::State& state);
  void on_responses(Check& check, const PeerBodies& bodies, bool from_leader);
  void compare_databases(const lost_commit::State& state, raft::Index snapshot);
  void report(const lost_commit::State& state) const;
  void stop(const lost_commit::State& state);
  void discard_database_of(const raft::Message& message) const;
  void discard_received_databases() const;

  bool has_returned(const commit_check::Response& holder);
  raft::NodeId checked_leader() const;
  raft::SnapshotMark last_committed() const;
  std::optional<raft::Entry> last_request() const;
  std::optional<raft::Entry> stored_entry(raft::SnapshotMark mark) const;

  ThisMember& member_;
  RaftContext& raft_;
  const LostDataGuard& lost_data_;
  const Database database_;
  const commit_check::Origin origin_;
  const raft::Message no_message_{};

  RestorePoint restore_;
  commit_check::CommittedLog log_;  ///< as of the last observe()
  std::map<lost_commit::Leadership, Check> checks_;
  bool has_met_leader_ = false;
  bool comparing_ = false;  ///< `database_.compare` is running
  LostCommitHolders holders_;
};

}  // namespace truss::server
