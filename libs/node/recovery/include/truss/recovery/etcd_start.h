#pragma once

#include <string>
#include <vector>

#include "truss/cluster/membership.h"
#include "truss/raft/snapshot_mark.h"
#include "truss/recovery/wal_summary.h"
#include "truss/schema/summary.h"

/// Predicts what etcd does when it starts on a member's files. These functions do no I/O.
namespace truss::recovery {

/// A `.snap` file.
struct SnapFacts {
  std::string name;
  raft::SnapshotMark mark;
  bool readable = false;
  std::string error{};  ///< why the file is not readable
  raft::ConfState conf_state{};
  cluster::MemberIds members{};
  std::vector<cluster::Member> described{};  ///< the same, with names and addresses
  /// The file has no v2 data and so lists no members. etcd 3.7 saves a snapshot from 3.8 this way.
  bool bare = false;
  std::string version{};  ///< the cluster version
};

enum class DatabaseCondition : std::uint8_t {
  kMissing,
  kEmpty,     ///< the file has no bytes, so etcd creates a new database in it
  kReadable,  ///< the checks that have run have found no fault
  // In the remaining conditions, the member must not use the database.
  kOtherFile,         ///< the file is not a bolt database
  kCorrupt,           ///< a page or a record cannot be read
  kMissingRevisions,  ///< the file loads, but lacks revisions that applied entries have created
  kWrongValues,       ///< the file loads, but values differ from their puts in the WAL
};

struct DatabaseFinding {
  /// Whether the database is wrong, but neither etcd nor Truss notices that at startup.
  bool goes_unnoticed() const { return condition >= DatabaseCondition::kMissingRevisions; }

  DatabaseCondition condition = DatabaseCondition::kMissing;
  std::string error{};      ///< describes any condition other than kMissing and kReadable
  std::string file_kind{};  ///< with kOtherFile, words such as `is compressed with gzip`
};

/// A member's WAL, `.snap` files and database, as values.
struct StoredFiles : WalSummary {
  bool db_is(DatabaseCondition condition) const { return database.condition == condition; }
  bool has_db() const { return !db_is(DatabaseCondition::kMissing); }
  /// Whether a database exists that the member must not use.
  bool db_lost() const { return database.condition > DatabaseCondition::kReadable; }

  bool has_snap_dir = false;
  std::vector<SnapFacts> snaps;
  std::vector<raft::Index> received_dbs;  ///< `.snap.db` files
  DatabaseFinding database;
  std::optional<schema::Summary> db;  ///< may be readable although the database is corrupt
};

/// How etcd chooses the snapshot to start from.
enum class Bootstrap : std::uint8_t {
  kSnapFiles,  ///< up to 3.6: the newest readable `.snap` file with a committed record in the WAL
  kRecords,    ///< 3.7 and later: the WAL's newest SNAPSHOT record, with or without a `.snap` file
};

struct Start {
  raft::SnapshotMark snapshot{};  ///< {0, 0} if there is none: etcd replays the WAL from entry 1
  bool received_db = false;  ///< a database received with the snapshot replaces the current one
  std::string refusal{};     ///< why startup fails, with etcd's message first; empty on success
};

/// Predicts startup from the readable entries. The caller must report corrupt records itself.
/// *Source:* etcd server/etcdserver/bootstrap.go, server.go (3.4), api/snap LoadNewestAvailable,
/// wal ValidSnapshotEntries.
Start start_of(const StoredFiles& evidence, Bootstrap bootstrap);

/// Returns kRecords if only etcd 3.7 or later can be meant to start on these files, which then need
/// no `.snap` file.
Bootstrap bootstrap_of(const StoredFiles& evidence);

/// Returns the reason why at least one etcd release that suits the database cannot start on these
/// files. The result is empty if all can start, or if the input is a WAL without a `snap`
/// directory.
std::string refusal_of(const StoredFiles& evidence);

/// Returns the steps that are needed before etcd 3.7 can start on files that earlier releases
/// accept, or an empty string if none are needed. etcd 3.7 exits on a v2 API request after
/// `snapshot`, the index that it starts from. Since 3.7.4, it does so only for a client's key.
std::string before_3_7(const StoredFiles& evidence, raft::Index snapshot);

/// Returns why `release`, such as `3.6`, refuses the files, or an empty string.
std::string release_refusal(const StoredFiles& files, const std::string& release);
/// Returns the v2 request on which every patch release of `release` would exit, or 0.
raft::Index unreadable_v2_request(const StoredFiles& files, const std::string& release);

}  // namespace truss::recovery
