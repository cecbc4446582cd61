#pragma once

#include <cstdint>
#include <string>

#include "serve/proposer.h"
#include "truss/lease/lessor.h"

namespace truss::server {

/// Leases: granted and revoked by the log, renewed and looked up by the leader. Thread: any.
class LeaseRequests final : public Leases {
 public:
  struct Parts {
    ThisMember& member;
    Executor& executor;  ///< asks the leader
    Proposer& proposer;
    lease::Lessor& lessor;
    const auth::AuthStore& auth_store;
  };
  explicit LeaseRequests(Parts parts) : p_(parts), member_(parts.member) {}

  void grant(std::int64_t id, std::int64_t ttl_seconds, const auth::AuthInfo& by,
             ApplyCallback done) override;
  void revoke(std::int64_t id, const auth::AuthInfo& by, ApplyCallback done) override;
  void renew(std::int64_t id, TtlCallback done) override;
  void time_to_live(std::int64_t id, bool keys, LeaseCallback done) override;
  /// For a peer that takes this member for the leader: answered here or not at all.
  void renew_for_peer(std::int64_t id, TtlCallback done);
  void time_to_live_for_peer(std::int64_t id, bool keys, LeaseCallback done);

  /// On nobody's behalf: its time is over.
  void revoke_expired(lease::LeaseId id, ApplyCallback done);

 private:
  /// As the leader. Errors: also mvcc's lease_not_found and not_primary_lessor.
  void renew_here(std::int64_t id, TtlCallback done);
  void finish_renewal(std::int64_t id, TtlCallback done);
  bool surely_leads() const;
  /// As the leader. Errors: lease_not_found, not_primary_lessor; those of a read.
  void look_up(std::int64_t id, bool keys, LeaseCallback done);
  void finish_look_up(std::int64_t id, bool keys, LeaseCallback done);

  const Parts p_;
  ThisMember& member_;
};

}  // namespace truss::server
