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
#include "truss/recovery/etcd_start.h"
#include "truss/recovery/recovery.h"
#include "truss/schema/summary.h"
#include "truss/tool/file_kind.h"
#include "truss/wal/sync_record.h"
#include "truss/waltool/data_dir.h"
#include "truss/waltool/scan.h"

/// All that a member's files say, as values: what judge() judges.
namespace truss::waltool {

using cluster::member_ids;
using cluster::MemberIds;
using recovery::Case;
using recovery::ConfChangeAt;
using recovery::founded_through;
using recovery::SnapFacts;
using wal::EntryKind;
using wal::EntryRuns;
using wal::IndexRange;
using Outcome = recovery::StartForecast::Outcome;

/// Reads the summary of a database, including its revision, without a lock.
/// \param txid  the transaction to read, or 0 for the newest
/// *Errors:* kCorruption, I/O.
Result<schema::Summary> read_db(FileSystem& fs, const std::string& path, std::uint64_t txid = 0);
/// All `.snap` files of the folder, newest first. *Errors:* I/O of the listing.
Result<std::vector<SnapFacts>> read_snaps(FileSystem& fs, const std::string& dir);

struct Evidence : recovery::StoredFiles {
  std::optional<wal::SyncRecord> synced{};
  bool ends_before_sync = false;  ///< the sync record shows that the end of the WAL is lost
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
  std::string packed_segment{};  ///< says which segment is compressed, and with what
  /// What a Truss member would do. gather() leaves it empty, and so does a running member.
  std::optional<recovery::StartForecast> member{};
  bool lost_data = false;  ///< the marker `member/lost-data` exists
  /// `db_error` reports only missing revisions, which neither etcd nor Truss notices at startup.
  bool db_loads = false;
  /// Set with `db_loads` if `db_error` reports values that differ from their puts in the WAL.
  bool db_wrong_values = false;
  /// Says which values neither a checksum nor the WAL has verified; empty if there are none.
  std::string db_unchecked{};
  bool db_lacks_checksums = false;  ///< set by examine_db() if the database is readable

  std::uint64_t bytes() const;
  bool member_would(Outcome outcome) const { return member && member->outcome == outcome; }
  bool member_ends_at(Case row) const { return member && member->cases.back() == row; }
};

/// Reads all but the db's keys; never writes, takes no lock. Reads again if what looks
/// like damage was a running member's doing.
/// \param progress  as ScanSink's; may be empty
/// *Errors:* kNotFound without segments; kUnavailable if it was so each time; I/O.
Result<Evidence> gather(FileSystem& fs, const DataDir& dir,
                        const std::function<void(std::uint64_t)>& progress = {});

/// Reads only the database and the `.snap` files. judge() cannot use the result. *Errors:* I/O.
Result<Evidence> gather_without_wal(FileSystem& fs, const DataDir& dir);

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
