#pragma once

#include <atomic>
#include <cstdint>

namespace truss::server {

/// What the log has shown about other calls that use the key of a lock or an election. Every call
/// begins with a transaction that creates the key unless it exists, and all members apply that
/// transaction. A call that finds the key has joined it. Each field is the revision of the store at
/// the latest such event, or 0. Thread: any.
struct KeySharing {
  /// A Truss member's call has joined. Its transaction tests for a create revision below 1.
  std::atomic<std::int64_t> joined_by_truss{0};
  /// Another call has joined, such as that of an etcd member or of a client-side recipe.
  std::atomic<std::int64_t> joined_by_other{0};
  /// This member has installed a snapshot, and has not seen the transactions that it covers.
  std::atomic<std::int64_t> unobserved{0};
};

}  // namespace truss::server
