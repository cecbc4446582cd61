#pragma once

#include <mutex>

#include "write/context.h"

namespace truss::archive {

/// Applies the archiver's retention settings. Failures are logged. *Thread:* any; a call returns
/// immediately if another thread is pruning.
class Pruner {
 public:
  explicit Pruner(Context& context) : context_(context) {}

  /// Deletes the expired objects, provided that the destination still holds the same history as
  /// `own`, which is the header of one of this archiver's files.
  void run(const ObjectHeader& own);
  /// Like run(), but rate-limited. Servers report a full disk in many ways, so every write that
  /// keeps failing is a reason to free space.
  void after_failed_write(const ObjectHeader& own, const Error& error);

 private:
  Result<std::uint64_t> prune_expired(const ObjectHeader& own);

  Context& context_;
  std::mutex mutex_;
  Duration backoff_{};
  MonoTime not_before_;
};

}  // namespace truss::archive
