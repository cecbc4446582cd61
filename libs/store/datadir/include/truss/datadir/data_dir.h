#pragma once

#include <string>
#include <string_view>

#include "truss/common/file_system.h"

namespace truss::datadir {

/// The paths of a member's files, in etcd's layout: `<data-dir>/member/{snap,wal}`. In a value
/// that a tool has found on disk, `wal`, `snap` and `db` are empty if they do not exist.
struct DataDir {
  /// Returns the paths for the flags `--data-dir` and `--wal-dir`. `wal_dir` may be empty.
  static DataDir at(const std::string& data_dir, const std::string& wal_dir = "");
  /// Returns the paths inside a `member` directory, whatever its name is.
  static DataDir in_member(const std::string& member_dir);
  /// Whether `name` is a marker file in `member`, which changes how a member starts or a tool acts.
  static bool is_marker(std::string_view name);

  std::string default_wal() const { return join_path(member, "wal"); }
  bool has_separate_wal() const { return wal != default_wal(); }
  /// Self-signed certificates.
  std::string fixtures() const { return join_path(data, "fixtures"); }

  // The following paths in `member` are Truss's own, and etcd ignores them. Where a comment states
  // a fact, the file is a marker whose existence records that fact.

  /// The directory with the saved key index.
  std::string checkpoint() const { return join_path(member, "checkpoint"); }
  /// The directory with the corrupt bytes that repairs have replaced.
  std::string quarantine() const { return join_path(member, "quarantine"); }
  /// Identifies the WAL. It exists once a Truss member has run in this directory.
  std::string wal_location() const { return join_path(member, "wal-location"); }
  /// The member has lost entries or votes, and has not caught up yet.
  std::string lost_data() const { return join_path(member, "lost-data"); }
  /// The intact entries that followed the lost ones.
  std::string stranded_entries() const { return lost_data() + ".entries"; }
  /// The member has committed entries that its cluster has lost.
  std::string lost_commit() const { return join_path(member, "lost-commit"); }
  /// The member's data has been proved to differ from the majority's.
  std::string divergent() const { return join_path(member, "divergent"); }
  /// The operator has declared this member's data to be the cluster's.
  std::string authoritative() const { return join_path(member, "authoritative"); }
  /// `--force-new-cluster` has taken effect, and has been set at every start since.
  std::string forced() const { return join_path(member, "forced"); }
  /// An earlier release has raised an alarm because the disk was full.
  std::string disk_full() const { return join_path(member, "disk-full"); }
  /// `--rejoin` is in progress.
  std::string rejoin_as_voter() const { return join_path(member, "rejoin-as-voter"); }
  std::string rejoin_as_learner() const { return join_path(member, "rejoin-as-learner"); }
  /// A database that `--rejoin` has moved aside.
  std::string discarded_db() const { return join_path(member, "db.discarded"); }
  /// What `walctl reset-members --undo` needs.
  std::string remember_undo() const { return join_path(member, "remember.undo"); }
  /// The member records that `walctl migrate` has replaced.
  std::string replaced_members() const { return join_path(member, "members.broken"); }

  std::string wal{};   ///< the directory of WAL segments
  std::string snap{};  ///< the directory that holds the database and the `.snap` files
  std::string db{};
  std::string member{};  ///< the directory in which `snap` is or would be
  std::string data{};
};

/// Finds a member's files. `path` may be the data directory, its `member` directory, the `snap` or
/// `wal` directory, or a file in one of those two. For any other path, all fields are empty.
DataDir find(FileSystem& fs, const std::string& path);

/// Creates an empty marker file for the next start to find. The file is durable on return.
Result<> make_mark(FileSystem& fs, const std::string& path);

}  // namespace truss::datadir
