#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "truss/cluster/member.h"
#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/common/process.h"
#include "truss/raft/types.h"
#include "truss/snaptool/db_file.h"

namespace truss::tool {
class Names;
}

namespace truss::snaptool {

/// The flags of `etcdutl snapshot restore`, with its defaults.
struct RestoreOptions {
  std::string snapshot;       ///< path of a snapshot or db file, or of a data directory
  std::string data_dir = {};  ///< empty: NAME.etcd
  std::string wal_dir = {};   ///< empty: member/wal of the data directory
  std::string name = "default";
  std::string initial_cluster = {};  ///< `n1=http://a:2380,n2=…`; empty: this member alone
  std::string initial_cluster_token = "etcd-cluster";
  std::string advertise_peer_urls = {};  ///< comma-separated; empty: as in `initial_cluster`
  bool skip_hash_check = false;
  /// Added to the newest revision, so that watchers never see one twice; with mark_compacted only.
  std::uint64_t bump_revision = 0;
  bool mark_compacted = false;  ///< everything up to the bumped revision counts as compacted
  /// Derive the IDs from the SHA-256 of `snapshot` and from the bump too, which etcdutl does not.
  bool ids_from_content = false;
  unsigned threads = 1;  ///< that check the db
  /// Gives what is made the owner of the directory, or of the nearest one above it that is there.
  /// Null: it stays the caller's.
  tool::Names* names = nullptr;
  /// Writes the db to the path that it is given, in place of a copy of `snapshot`.
  std::function<Result<>(const std::string& path)> write_db = {};
  Replay replay = {};  ///< if set, is applied to the copy of `snapshot`, a member's database
  /// If set, is told the directory that the restore has added: `data_dir`, or `member` inside it.
  std::function<void(const std::string& path)> on_created = {};
};

/// What a restore is going to make, or has made.
struct RestorePlan {
  std::string data_dir;
  std::string wal_dir;
  raft::NodeId self{};
  cluster::ClusterId cluster{};
  std::vector<cluster::Member> members;  ///< by id
  /// The path of `wal_dir` below `data_dir`; empty if the WAL is not inside the data directory.
  std::string wal_subdirectory = {};
  std::string warning = {};  ///< about a setting that could not be checked
};
struct Restored {
  RestorePlan plan;
  std::int64_t revision = 0;  ///< the member starts at, bumped if asked for
  std::int64_t compact_revision = -1;
  /// Why the files couldn't get the owner of a data directory that was there; empty: they did.
  std::string owner_not_kept = {};
};

/// Checks flags and places without touching anything. *Errors:* kInvalidArgument for flags that
/// contradict each other; kAlreadyExists if a directory to be made is there and not empty
/// (a volume's lost+found doesn't count).
Result<RestorePlan> plan_restore(FileSystem& fs, const RestoreOptions& options);

/// Fails if the kernel would not let this process create the plan's directories. It writes nothing,
/// and does not check the free space. *Errors:* I/O.
Result<> check_writable(FileSystem& fs, const RestorePlan& plan);

/// Returns the options for each member of `initial_cluster`, with the directory NAME.etcd below
/// `data_dir`. *Errors:* kInvalidArgument.
Result<std::vector<RestoreOptions>> each_member(const RestoreOptions& options);

/// Makes a member's data directory from a snapshot: the db with the new membership, a log with the
/// entries that found the cluster, and a `.snap` behind them; a new cluster with the old keys.
/// Everything is made beside its place and moved there last, the data directory after the log, so
/// there is a whole directory or none. The snapshot is only read.
/// *Errors:* as plan_restore; kCorruption if its SHA-256 is wrong or (unless skip_hash_check)
/// missing, or its pages don't hang together; kFailedPrecondition if it is no etcd db; I/O.
/// *Durability:* all is on disk when it returns.
/// *Source:* etcd etcdutl/snapshot/v3_snapshot.go Restore, saveDB, saveWALAndSnap.
Result<Restored> restore(FileSystem& fs, Process& process, Logger& log,
                         const RestoreOptions& options, const Progress& progress = {});

/// Reads and checks the source as restore() does, and returns what restore() would return. Creates
/// only an unlinked file at `scratch_path`, and only if `options.replay` is set. `options.write_db`
/// must not be set. *Errors:* those that restore() has for its flags and its source.
Result<Restored> preview_restore(FileSystem& fs, const RestoreOptions& options,
                                 const std::string& scratch_path, const Progress& progress = {});

}  // namespace truss::snaptool
