#pragma once

#include <functional>
#include <string>

#include "truss/archive/host.h"
#include "truss/archive/keys.h"
#include "truss/archive/monitor.h"
#include "truss/archive/retention.h"
#include "truss/archive/store.h"
#include "truss/snaptool/endpoint.h"

namespace truss::archive {

/// An archive holds base backups and files of later changes (segments). They form timelines, each
/// of which is a history without a missing revision.
struct ArchiverOptions {
  snaptool::Endpoint from;
  Key key;
  std::string name;       ///< Identifies this process to other archivers.
  std::string host_name;  ///< Distinguishes clusters that are reached by equal endpoints, such as
                          ///< localhost.
  Duration every = std::chrono::seconds(5);  ///< Each change is stored within this time.
  Duration base_backup_every = std::chrono::hours(6);
  Duration hash_every = std::chrono::hours(1);
  RetentionFlags retention;
  /// Allows a cluster that is unrelated to the archive to begin the timeline with this number. The
  /// permission expires with its use, so a flag that stays in a unit file does no harm.
  std::uint64_t new_timeline = 0;
  /// Polled often, from two threads, also while the archiver waits or retries. Once it has returned
  /// true, it must keep returning true.
  std::function<bool()> stop;
  /// Receives each log message. Calls do not overlap.
  std::function<void(bool warning, const std::string& message)> log;
};

/// Archives a cluster to `store` until `stop` returns true, and then stores the changes it has
/// received. Resumes at the archive's end, or begins a new timeline and logs the reason. While
/// another archiver writes to the store, this one stands by.
/// *Errors:* at startup, errors that retrying cannot fix, such as a rejected login, a missing
/// bucket or a read-only directory; kFailedPrecondition if the archive belongs to another cluster,
/// or is encrypted and `key` is empty. kDataLoss if the archive vanishes. Other later errors are
/// logged and retried. At the stop, the error that prevented storing the last segment. *Thread:*
/// the caller's, plus one that uploads base backups.
Result<> run_archiver(const Host& host, Store& store, const ArchiverOptions& options,
                      Monitor& monitor);

}  // namespace truss::archive
