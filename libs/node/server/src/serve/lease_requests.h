#pragma once

#include <cstdint>
#include <string>

#include "serve/proposer.h"
#include "serve/renewal_forwarder.h"
#include "truss/lease/lessor.h"

namespace truss::server {

/// Serves lease requests. Grants and revocations go through the log; the leader handles renewals
/// and lookups. Thread: any.
class LeaseRequests final : public Leases {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;  ///< runs requests to the leader
    Proposer& proposer;
    lease::Lessor& lessor;
    const auth::AuthStore& auth_store;
  };
  explicit LeaseRequests(Dependencies dependencies);
  /// Fails the renewals that wait to be forwarded. The executor must have stopped.
  void stop() { forwarder_.stop(); }

  void grant(std::int64_t id, std::int64_t ttl_seconds, const auth::AuthInfo& by,
             ApplyCallback done, const Requester& requester = {}) override;
  void revoke(std::int64_t id, const auth::AuthInfo& by, ApplyCallback done,
              const Requester& requester = {}) override;
  void renew(std::int64_t id, TtlCallback done) override;
  void time_to_live(std::int64_t id, bool keys, LeaseCallback done) override;
  /// Serve a request that a peer forwarded to this member as the leader. It is never forwarded
  /// again.
  void renew_for_peer(std::int64_t id, TtlCallback done);
  void renew_batch_for_peer(ByteView request, cluster::ExtensionReply reply);
  void time_to_live_for_peer(std::int64_t id, bool keys, LeaseCallback done);

  /// Revokes an expired lease, acting as root if authentication is enabled. The revocation is
  /// dropped unless this member still leads in `term`.
  void revoke_expired(lease::LeaseId id, raft::Term term, ApplyCallback done);
  /// Whether this leader has appended a revocation of the lease, and has not applied it yet.
  bool is_being_revoked(std::int64_t id) const;

 private:
  /// Renews one lease at whichever member leads.
  void renew_at_leader(std::int64_t id, TtlCallback done);
  /// Renews leases as the leader, and returns what lease_renewals.h describes. Thread: the
  /// executor.
  void renew_batch_here(const RenewalBatch& ids, RenewalForwarder::BatchCallback done);
  /// Renews a lease as the leader. Errors include mvcc's lease_not_found and not_primary_lessor.
  void renew_here(std::int64_t id, TtlCallback done);
  void confirm_leadership(DoneCallback done);
  void renew_confirmed(std::int64_t id, TtlCallback done);
  void finish_renewal(std::int64_t id, TtlCallback done);
  std::optional<std::int64_t> renew_at_once(std::int64_t id);
  /// Looks up a lease as the leader. Errors: lease_not_found, not_primary_lessor, and those of a
  /// linearizable read.
  void look_up(std::int64_t id, bool keys, LeaseCallback done);
  void finish_look_up(std::int64_t id, bool keys, LeaseCallback done);

  const Dependencies p_;
  ThisMember& member_;
  RenewalForwarder forwarder_;
};

}  // namespace truss::server
