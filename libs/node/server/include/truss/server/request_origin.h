#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/clock.h"

namespace truss::server {

/// Names the client of a request in a log message. A name is empty if it is unknown.
struct ClientNames {
  std::string address;
  std::string certificate;
  std::string user_agent;
};

/// A revision that an applied request has created.
struct Change {
  std::int64_t revision = 0;
  std::int64_t revoked_lease = 0;            ///< 0 unless the request revoked a lease
  std::vector<std::string> lease_keys = {};  ///< the keys that were deleted with that lease
};

/// The source of a proposal. Thread: apply; an implementation must not block.
class RequestOrigin {
 public:
  virtual ~RequestOrigin() = default;
  virtual ClientNames client() const = 0;
  /// Whether this is the origin of a transaction that needs changed() even without a ChangeLog.
  /// Thread: any.
  virtual bool needs_outcome() const { return false; }
  /// Reports that the proposal has created a revision, if the server has a ChangeLog or the origin
  /// needs the outcome. The call precedes the response, unless the request has already failed, for
  /// example with a timeout.
  virtual void changed(Change change) = 0;
  /// Reports that the member has installed a snapshot that may contain the proposal. If it does,
  /// changed() is never called.
  virtual void may_be_in_snapshot() {}
  /// Reports how long this member took to apply the proposal, in the same order as changed().
  virtual void applied_in(Duration /*time*/) {}
};

/// Records the revisions that this member's proposals create. Each such revision is reported once:
/// to the origin of its request, or to missed(). The log itself is the origin of the revocations of
/// expired leases. Thread: apply; an implementation must not block.
class ChangeLog : public RequestOrigin {
 public:
  /// Reports that this member may have proposed revisions in [first, last] whose origins it cannot
  /// notify, because it has forgotten them or has received those revisions in a snapshot.
  virtual void missed(std::int64_t first, std::int64_t last) = 0;
};

}  // namespace truss::server
