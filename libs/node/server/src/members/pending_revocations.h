#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <mutex>
#include <span>

#include "truss/raft/types.h"

namespace truss::server {

/// The leases whose revocation is committed but may not be applied on this member yet. With this
/// list, a leader can renew all other leases without waiting for its apply loop.
///
/// Thread: committed() on the raft thread, contains() on any.
class PendingRevocations {
 public:
  /// Records the revocations among `entries`, and forgets those up to `applied`.
  void committed(std::span<const raft::Entry> entries, raft::Index applied);
  /// Whether a revocation of `lease` follows the index `applied`.
  bool contains(std::int64_t lease, raft::Index applied) const;

 private:
  void add(std::int64_t lease, raft::Index index, raft::Index applied);

  mutable std::mutex mutex_;
  std::map<std::int64_t, raft::Index> latest_;  // by lease ID
  std::deque<std::pair<raft::Index, std::int64_t>> in_log_order_;
};

}  // namespace truss::server
