#pragma once

#include <absl/container/btree_set.h>

#include "write/segment_writer.h"
#include "write/source.h"

namespace truss::archive {

/// Records which leases exist, and their TTLs. Watches do not report leases, so they are queried
/// when a put refers to one and once per segment. All arguments are borrowed. *Thread:* one.
class LeaseFollower {
 public:
  LeaseFollower(const Clock& clock, Source& source, SegmentWriter& writer)
      : clock_(clock), source_(source), writer_(writer) {}

  /// Queries the TTLs of the new leases that `changes` refer to, so that on_referenced() has them.
  void prefetch(const std::vector<Change>& changes);
  /// Records a lease before the revision that refers to it is written.
  void on_referenced(std::int64_t id);
  /// Records the leases that existed at `time`. `ids` is ascending. TTL queries stop at `deadline`,
  /// and the next listing continues them.
  void on_listed(const std::vector<std::int64_t>& ids, Time time, MonoTime deadline);

 private:
  void record(std::int64_t id, std::int64_t ttl);

  const Clock& clock_;
  Source& source_;
  SegmentWriter& writer_;
  bool listed_ = false;   ///< on_listed() has been called.
  bool failing_ = false;  ///< A query has failed, so none is sent until the next listing.
  LeaseTtls prefetched_;
  absl::btree_set<std::int64_t> recorded_;
  absl::btree_set<std::int64_t> with_ttl_;  ///< The recorded leases whose TTL is known.
};

}  // namespace truss::archive
