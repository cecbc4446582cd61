#pragma once

#include <cerrno>
#include <string>

#include "write/connection.h"

namespace truss::archive {

/// The `sys_errno` that identifies the error of Succession::not_this_cluster(). Its Code is not
/// enough, because a member can return the same one.
inline constexpr int kOtherClusterErrno = EXDEV;

/// Starts a new timeline after the archive's last one. A timeline is a gapless series of archived
/// revisions. Call admit(), open_stream() and close_timeline() in this order. All arguments are
/// borrowed. *Thread:* the archiver's.
class Succession {
 public:
  Succession(Context& context, ArchiveEnd& end, Appender& appender)
      : context_(context), end_(end), appender_(appender) {}

  /// Fails unless the cluster may begin a new timeline in this archive.
  Result<> admit(const Connection& connection, Snapshot& snapshot);
  /// Returns the error for a cluster that needs --new-timeline.
  Unexpected not_this_cluster(const Connection& connection, const std::string& reason) const;
  /// Opens the watch of a new timeline. Returns: whether the watch continues `snapshot`. It cannot
  /// if the cluster was compacted during the download, and a later snapshot then becomes the base
  /// backup. Rewinds `snapshot` to the last restorable revision if the cluster still has that
  /// revision.
  Result<bool> open_stream(Connection& connection, Snapshot& snapshot);
  /// Stores a closing segment as the last timeline's next segment, so no archiver can continue it.
  Result<> close_timeline(const std::string& reason);
  /// Returns whether the new timeline's first base backup is exempt from --keep-bases. Only one
  /// base backup per --base-every counts, so repeated restarts neither use up that limit nor stop
  /// retention. Call it after admit().
  bool base_backup_is_surplus() const;

  bool at_known_endpoints = false;  ///< See Candidate::at_known_endpoints.
  bool seen_empty = false;  ///< An endpoint has been empty since the cluster was last followed.

 private:
  Result<bool> rewind(Connection& connection, Snapshot& snapshot) const;

  Context& context_;
  ArchiveEnd& end_;
  Appender& appender_;
};

}  // namespace truss::archive
