#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>

#include "truss/auth/auth_info.h"
#include "truss/lease/lessor.h"
#include "truss/server/callbacks.h"

namespace truss::server {

/// Leases, wherever their leader is. Thread: any.
class Leases {
 public:
  using TtlCallback = absl::AnyInvocable<void(Result<std::int64_t>)>;
  using LeaseCallback = absl::AnyInvocable<void(Result<lease::LeaseInfo>)>;

  virtual ~Leases() = default;

  /// As propose of a lease grant; id 0 lets the server pick one.
  virtual void grant(std::int64_t id, std::int64_t ttl_seconds, const auth::AuthInfo& by,
                     ApplyCallback done) = 0;
  virtual void revoke(std::int64_t id, const auth::AuthInfo& by, ApplyCallback done) = 0;
  /// The two on behalf of nobody, see Kv::propose().
  void grant(std::int64_t id, std::int64_t ttl_seconds, ApplyCallback done) {
    grant(id, ttl_seconds, {}, std::move(done));
  }
  void revoke(std::int64_t id, ApplyCallback done) { revoke(id, {}, std::move(done)); }
  /// Renews a lease, on another member through the leader. Answers the TTL in seconds, 0 if there
  /// is no such lease.
  virtual void renew(std::int64_t id, TtlCallback done) = 0;
  /// A lease as the leader sees it, on another member asked from there. With `keys` the keys
  /// attached to it. Errors: lease_not_found, no_leader, timeouts.
  virtual void time_to_live(std::int64_t id, bool keys, LeaseCallback done) = 0;
};

}  // namespace truss::server
