#pragma once

#include <optional>
#include <string>

#include "truss/apply/db_summary.h"
#include "truss/cluster/membership.h"
#include "truss/recovery/settings.h"
#include "truss/recovery/wal_summary.h"
#include "truss/wal/salvage.h"

/// Without a current sync record, a truncated WAL looks like one with a torn write. A sole voter's
/// other files can tell them apart: a `.snap` file and a database both name a committed entry, and
/// no leader can have sent them. Thread: one that may block.
namespace truss::recovery {

/// Returns the voters of `db` after the WAL's later membership changes, committed or not. Does no
/// I/O.
cluster::MemberIds voters_after_replay(const WalSummary& summary, const DbSummary& db);

/// Describes the last transaction of a database whose keys may be corrupt or, if that transaction
/// is unreadable, the previous one. Errors: neither is readable.
Result<DbSummary> last_readable_summary(FileSystem& files, const std::string& path);

/// Returns the highest index in the names of the `.snap` files and in last_readable_summary(), or
/// 0.
raft::Index highest_index_outside_wal(const DataDir& dir, FileSystem& files);

/// Returns a sentence that names the file which proves that a sole voter has committed an entry
/// after both `log` and `db`, the state from which it would start. Returns nullopt if there is no
/// such file, or if the member may have received the file from a leader.
std::optional<std::string> find_later_commit(const DataDir& dir, FileSystem& files,
                                             const WalSummary& summary, const wal::Salvage& log,
                                             const DbSummary& db);

/// Whether the database file does not exist or has no valid meta page.
bool is_database_missing(const DataDir& dir, FileSystem& files);

/// Returns a sentence if a sole voter's WAL ends inside a record, and its database is missing. A
/// member creates its database before its first election, and no crash removes it. Whatever did has
/// damaged the directory, so the end of the WAL does not count as a torn write.
std::optional<std::string> find_cut_without_database(const DataDir& dir, FileSystem& files,
                                                     const WalSummary& summary);

/// Whether a hard state after an apparently torn write commits an entry that a sole voter has
/// neither in `db` nor before that write. This proves a loss only from level 3.6 on, because
/// earlier releases of etcd commit a sole voter's entries in the write that appends them. Does no
/// I/O.
bool commits_torn_entry(const WalSummary& summary, const DbSummary& db);

/// Appends `.broken` to the names of the `.snap` files after both `applied` and the end of the WAL.
/// Errors: I/O. Durability: the new names are on disk.
Result<> set_later_snapshots_aside(const DataDir& dir, FileSystem& files, raft::Index applied);

}  // namespace truss::recovery
