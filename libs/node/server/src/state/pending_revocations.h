#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <span>

#include "truss/raft/types.h"

namespace truss::server {

/// The leases whose revocation this leader has appended to its log, but may not have applied yet.
/// With this list, it can renew all other leases without waiting for its apply loop. The list
/// follows the appends, because raft holds back committed entries while the apply loop is behind.
///
/// Thread: contains() on any, the other functions on the raft thread.
class PendingRevocations {
 public:
  /// Starts a new term as the leader. Its lessor renews nothing until all earlier terms are
  /// applied.
  void clear();
  /// Records the revocations among `entries`, and forgets those up to `applied`.
  void appended(std::span<const raft::Entry> entries, raft::Index applied);
  /// Whether a revocation of `lease` follows the index `applied`.
  bool contains(std::int64_t lease, raft::Index applied) const;

 private:
  void add(std::int64_t lease, raft::Index index, raft::Index applied);

  mutable std::mutex mutex_;
  std::map<std::int64_t, raft::Index> latest_;  // by lease ID
  std::deque<std::pair<raft::Index, std::int64_t>> in_log_order_;
};

}  // namespace truss::server
