#pragma once

#include <absl/container/btree_set.h>

#include "write/segment_writer.h"
#include "write/source.h"

namespace truss::archive {

/// Notes which leases there are. No watch tells of them: they are asked for, when a put names one
/// and once for each segment. All arguments are borrowed. *Thread:* one.
class LeaseFollower {
 public:
  /// \param budget  for questions about single leases between two listings; the rest waits
  LeaseFollower(const Clock& clock, Source& source, SegmentWriter& writer, Duration budget)
      : clock_(clock), source_(source), writer_(writer), budget_(budget), left_(budget) {}

  /// Before a revision that names the lease is written.
  void on_named(std::int64_t id);
  /// With all the leases that there were at `time`, ascending.
  void on_listed(const std::vector<std::int64_t>& ids, Time time);

 private:
  void ask_ttl(std::int64_t id);

  const Clock& clock_;
  Source& source_;
  SegmentWriter& writer_;
  const Duration budget_;
  Duration left_;
  bool listed_ = false;
  absl::btree_set<std::int64_t> noted_;
  absl::btree_set<std::int64_t> asked_;  ///< those of them whose time to live is noted
};

}  // namespace truss::archive
