#pragma once

#include <string>
#include <vector>

#include "truss/raft/snapshot_mark.h"
#include "truss/waltool/evidence.h"

/// Predicts what etcd does when it starts on a member's files. These functions do no I/O.
namespace truss::waltool {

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

/// Predicts startup from the readable entries. Corrupt records are left for judge() to report.
/// *Source:* etcd server/etcdserver/bootstrap.go, server.go (3.4), api/snap LoadNewestAvailable,
/// wal ValidSnapshotEntries.
Start start_of(const Evidence& evidence, Bootstrap bootstrap);

/// Returns kRecords if only etcd 3.7 and later can have to start on these files, which then need no
/// `.snap` file.
Bootstrap bootstrap_of(const Evidence& evidence);

/// Returns the reason why at least one etcd release that suits the database cannot start on these
/// files. The result is empty if all can start, or if the input is a WAL without a `snap`
/// directory.
std::string refusal_of(const Evidence& evidence);

/// Returns the steps that are needed before etcd 3.7 can start on files that earlier releases
/// accept, or an empty string if none are needed. etcd 3.7 cannot read v2 API requests, and exits
/// if it finds one after `snapshot`, the index that it starts from.
std::string before_3_7(const Evidence& evidence, raft::Index snapshot);

/// What one release of etcd would do with the files.
struct ReleaseStart {
  std::string release;  ///< `3.6`
  std::string does;     ///< `starts`, or one line that describes the problem
};
/// Returns a prediction for each etcd release from 3.4 to 3.7. The result is empty for a WAL
/// without a `snap` directory.
std::vector<ReleaseStart> starts_by_release(const Evidence& evidence);

}  // namespace truss::waltool
