#pragma once

#include <functional>
#include <string>

#include "truss/archive/host.h"
#include "truss/archive/keys.h"
#include "truss/archive/store.h"
#include "truss/snaptool/endpoint.h"

namespace truss::archive {

struct ArchiverOptions {
  snaptool::Endpoint from;
  Key key;
  Duration every = std::chrono::seconds(5);  ///< a change is stored within this
  Duration base_every = std::chrono::hours(6);
  Duration hash_every = std::chrono::hours(1);
  Duration keep = std::chrono::hours(7 * 24);
  /// Asked often, from two threads; once true it stays so.
  std::function<bool()> stop;
  /// Told each thing worth a line in a log, one at a time.
  std::function<void(bool trouble, const std::string& what)> say;
};

/// Follows a cluster into `store` until `stop` says so, then stores what it has seen. Goes on where
/// the archive ends, or begins a new timeline and says why. Waits out whatever breaks later on.
/// *Errors:* at the start, what waiting doesn't mend: a refused login, no such bucket, a folder
/// that can't be written; kFailedPrecondition for an encrypted archive without `key`. At the stop,
/// that the last segment couldn't be stored. *Thread:* the caller's, and one that stores bases.
Result<> run_archiver(const Host& host, Store& store, const ArchiverOptions& options);

}  // namespace truss::archive
