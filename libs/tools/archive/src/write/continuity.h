#pragma once

#include <deque>
#include <map>

#include "write/change_decoder.h"
#include "write/source.h"

namespace truss::archive {

/// Checks, before each segment is stored, that the cluster still has the revisions that the watch
/// delivered. A proxy keeps a watch open while the cluster behind it is restored, and then appends
/// the new history to the old one. A restore takes time, so the revisions before each pause in the
/// watch are read back, and so are the newest revisions. *Thread:* one.
class ContinuityCheck {
 public:
  void add(const Change& change);
  /// Returns whether so many revisions await a check that run() should be called now.
  bool overdue() const;
  /// *Errors:* kDataLoss if the cluster has a different history; the member's errors.
  Result<> run(Source& source);

 private:
  void select_recent();

  std::deque<Checkpoint> recent_;                ///< The checkpoints of the last revisions.
  std::map<std::int64_t, Checkpoint> selected_;  ///< The checkpoints that run() will read back.
  MonoTime last_arrival_;
};

}  // namespace truss::archive
