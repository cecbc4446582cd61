#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "truss/cluster/membership.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/raft/types.h"
#include "truss/schema/summary.h"
#include "truss/tool/file_kind.h"
#include "truss/wal/record.h"
#include "truss/waltool/data_dir.h"
#include "truss/waltool/entry_runs.h"
#include "truss/waltool/scan.h"

/// All that a member's files say, as values: what judge() judges.
namespace truss::waltool {

using cluster::member_ids;
using cluster::MemberIds;

/// A `.snap` file.
struct SnapFacts {
  std::string name;
  raft::SnapshotMark mark;
  bool readable = false;
  std::string error{};  ///< if not
  raft::ConfState conf_state{};
  MemberIds members{};
  std::vector<cluster::Member> described{};  ///< the same, with names and addresses
  /// The file has no v2 data and so lists no members. etcd 3.7 saves a snapshot from 3.8 this way.
  bool bare = false;
};

/// Reads the summary of a database, including its revision, without a lock.
/// \param txid  the transaction to read, or 0 for the newest
/// *Errors:* kCorruption, I/O.
Result<schema::Summary> read_db(FileSystem& fs, const std::string& path, std::uint64_t txid = 0);
/// All `.snap` files of the folder, newest first. *Errors:* I/O of the listing.
Result<std::vector<SnapFacts>> read_snaps(FileSystem& fs, const std::string& dir);

struct ConfChangeAt {
  raft::Index index;
  raft::ConfChange change;
};

struct Evidence {
  std::vector<SegmentFacts> segments;
  std::optional<wal::Identity> identity;
  std::vector<Fault> faults;

  EntryRuns entries;           ///< the log as it reads, later entries in place of earlier ones
  raft::HardState state;       ///< highest term, its vote, highest commit of all readable states
  raft::HardState last_state;  ///< the last readable one
  std::vector<raft::SnapshotMark> marks;  ///< SNAPSHOT records
  /// Last entry that a fault took of which it is proved that it had been synced; 0: none.
  raft::Index synced_through{};
  bool ends_before_sync = false;  ///< the sync record shows that the end of the WAL is lost
  std::vector<ConfChangeAt> conf_changes;  ///< readable, in the log
  /// The last entry in the form of the v2 API, as releases up to 3.5 write them for versions and
  /// members' addresses; 0: none.
  raft::Index last_v2_request{};
  std::uint64_t entry_records = 0;
  std::uint64_t entry_bytes = 0;

  bool has_snap_dir = false;
  std::vector<SnapFacts> snaps;
  std::vector<raft::Index> received_dbs;  ///< `.snap.db` files
  bool has_db = false;
  bool db_empty = false;  ///< of no byte: etcd makes a new one of it
  std::optional<schema::Summary> db;
  std::string db_error;  ///< why `db` is empty though there is one, or what examine_db() met
  /// What the root before says, if the newest is damaged and that one isn't. A start of `member`
  /// goes back to it.
  std::optional<schema::Summary> db_before;
  bool db_unsettled = false;  ///< written to during each try of examine_db()
  /// What the file in the db's place is, if no bolt file.
  std::optional<tool::OtherFile> db_other{};
  /// What examine_db() found in the db's revisions that the log's entries can't have made.
  std::string db_mismatch{};
  /// The log has changes of keys, and examine_db() found none of them in the db.
  bool db_unproved = false;
  /// The members in the SNAPSHOT records, from 3.5 on.
  std::map<raft::Index, raft::ConfState> mark_members{};
  bool other_programs = false;   ///< the log's metadata isn't etcd's
  std::string packed_segment{};  ///< says which segment is compressed, and with what
  /// The last request of the v2 API that is not about versions or members, as /health of 3.4 writes
  /// them; 0: none.
  raft::Index last_v2_of_client{};
  /// Set by the caller if a Truss member repairs the directory from its own files, without a loss:
  /// the last entry of the result.
  std::optional<raft::Index> member_recovers{};
  /// Set by the caller if a Truss member cannot start on these files alone.
  bool member_refuses = false;
  /// The member may have acknowledged entries that it no longer has. gather() sets this for the
  /// marker `member/lost-data`, and the caller may know of further losses.
  bool lost_data = false;
  /// `db_error` reports only missing revisions, which neither etcd nor Truss notices at startup.
  bool db_loads = false;
  /// Set with `db_loads` if `db_error` reports values that differ from their puts in the WAL.
  bool db_wrong_values = false;
  /// Says which values neither a checksum nor the WAL has verified; empty if there are none.
  std::string db_unchecked{};

  std::uint64_t bytes() const;
  /// There is a db, and a start can't use it.
  bool db_lost() const { return has_db && !db_empty && !db_error.empty(); }
};

/// Reads all but the db's keys; never writes, takes no lock. Reads again if what looks
/// like damage was a running member's doing.
/// \param progress  as ScanSink's; may be empty
/// *Errors:* kNotFound without segments; kUnavailable if it was so each time; I/O.
Result<Evidence> gather(FileSystem& fs, const DataDir& dir,
                        const std::function<void(std::uint64_t)>& progress = {});

/// The last of the entries that founded a cluster from a snapshot, whose keys came with the db:
/// membership changes from entry 1 on, and a SNAPSHOT record right behind them. 0: it began empty.
raft::Index founded_through(const Evidence& evidence);

/// Whether --force-new-cluster has appended this change, which then has no request ID. etcd first
/// discards the end of its WAL, even if the database has applied it.
inline bool is_forced(const raft::ConfChange& change) {
  return change.type == raft::ConfChangeType::kRemoveNode && change.id == 0;
}

/// Reads the db as a start does: every page of its tree, every record of its buckets. The first
/// fault goes to `db_error`, and what there is to go back to to `db_before`.
/// \param progress  told of the share done; may be empty
/// *Errors:* I/O.
Result<> examine_db(FileSystem& fs, const DataDir& dir, Evidence& evidence,
                    const std::function<void(double)>& progress = {});

}  // namespace truss::waltool
