#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>

#include "truss/auth/auth_info.h"
#include "truss/lease/lessor.h"
#include "truss/server/callbacks.h"

namespace truss::server {

/// Lease operations. Those that need the leader are forwarded to it. Thread: any.
class Leases {
 public:
  using TtlCallback = absl::AnyInvocable<void(Result<std::int64_t>)>;
  using LeaseCallback = absl::AnyInvocable<void(Result<lease::LeaseInfo>)>;

  virtual ~Leases() = default;

  /// Proposes a lease grant, like Kv::propose(). If `id` is 0, the server chooses the ID.
  virtual void grant(std::int64_t id, std::int64_t ttl_seconds, const auth::AuthInfo& by,
                     ApplyCallback done, const Requester& requester = {}) = 0;
  virtual void revoke(std::int64_t id, const auth::AuthInfo& by, ApplyCallback done,
                      const Requester& requester = {}) = 0;
  /// Overloads of grant() and revoke() without a user; see Kv::propose().
  void grant(std::int64_t id, std::int64_t ttl_seconds, ApplyCallback done) {
    grant(id, ttl_seconds, {}, std::move(done));
  }
  void revoke(std::int64_t id, ApplyCallback done) { revoke(id, {}, std::move(done)); }
  /// Renews a lease; a follower forwards the request to the leader. The result is the TTL in
  /// seconds, or 0 if the lease does not exist.
  virtual void renew(std::int64_t id, TtlCallback done) = 0;
  /// Returns the leader's view of a lease; a follower forwards the request. If `keys` is true, the
  /// result includes the attached keys. Errors: lease_not_found, no_leader, timeouts.
  virtual void time_to_live(std::int64_t id, bool keys, LeaseCallback done) = 0;
};

}  // namespace truss::server
