#pragma once

#include <string>
#include <vector>

#include "truss/raft/snapshot_mark.h"
#include "truss/waltool/evidence.h"

/// What a start of real etcd does with a member's files. Pure.
namespace truss::waltool {

/// From which snapshot a start goes on.
enum class Bootstrap : std::uint8_t {
  kSnapFiles,  ///< up to 3.6: the newest readable `.snap` that the log vouches for
  kRecords,    ///< from 3.7 on: the log's newest SNAPSHOT record, with or without a `.snap`
};

struct Start {
  raft::SnapshotMark snapshot{};  ///< {0, 0}: none, the log is applied from its first entry on
  bool received_db = false;       ///< a db that came with the snapshot takes the place of this one
  std::string refusal{};          ///< why it ends, in etcd's words first; empty: it starts
};

/// The log is taken as it reads: what is wrong with its records is judge()'s to say.
/// *Source:* etcd server/etcdserver/bootstrap.go, server.go (3.4), api/snap LoadNewestAvailable,
/// wal ValidSnapshotEntries.
Start start_of(const Evidence& evidence, Bootstrap bootstrap);

/// Why some release won't start on these files; empty if each does, or if they are a bare log.
std::string refusal_of(const Evidence& evidence);

/// What has to be done before etcd 3.7 starts where earlier releases do: it can't read requests in
/// the form of the v2 API, and ends on one behind the snapshot that it begins with. Empty: nothing.
std::string before_3_7(const Evidence& evidence, raft::Index snapshot);

/// What one release of etcd would do with the files.
struct ReleaseStart {
  std::string release;  ///< `3.6`
  std::string does;     ///< `starts`, or one line on what goes wrong
};
/// Of 3.4 to 3.7, as far as the evidence goes; empty for a bare log.
std::vector<ReleaseStart> starts_by_release(const Evidence& evidence);

}  // namespace truss::waltool
