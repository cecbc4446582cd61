#pragma once

#include "write/context.h"
#include "write/source.h"

namespace truss::archive {

/// Lets a spare archiver wait until the one that writes the backup archive is gone. It watches the
/// archive's "end", which is the header of the last stored segment. *Thread:* the archiver's.
class Standby {
 public:
  explicit Standby(Context& context) : context_(context) {}

  /// Returns whether this archiver may try to write after `end` without waiting any longer.
  bool may_write_after(const ObjectHeader& end);
  /// Treats the next end like the one at startup: its writer is gone if it is old or this
  /// archiver's own.
  void forget() { seen_.reset(); }

  enum class Outcome : std::uint8_t {
    kReread,         ///< The writer is gone, or the archive or the cluster has changed.
    kWriterIsAlive,  ///< Another segment was stored, although the cluster has diverged from `end`.
  };
  /// Waits until there is a reason to read the archive again, or until the archiver is stopped.
  /// \param diverged  the cluster at `source` does not have the history that ends with `end`
  /// *Errors:* the store's and the member's.
  Result<Outcome> wait(ObjectHeader end, Source& source, bool diverged);

 private:
  void observe(const ObjectHeader& end);
  Result<bool> advance(ObjectHeader& end);

  Context& context_;
  std::optional<ObjectHeader> seen_;
  MonoTime seen_at_;
  std::optional<MonoTime> behind_since_;  ///< Since when the cluster has been ahead of seen_.
  bool writer_is_gone_ = false;           ///< The writer of seen_ is presumed gone.
  std::string announced_;                 ///< The writer that the last "standing by" message named.
};

}  // namespace truss::archive
