#include "serve/lease_requests.h"

#include <algorithm>
#include <functional>
#include <mutex>

#include "requests/once_callback.h"
#include "serve/leader_request.h"
#include "truss/apply/log_request.h"
#include "truss/mvcc/errors.h"
#include "truss/server/errors.h"

/// A client's renewal enters at renew(), and takes the first of these paths that applies:
/// 1. In a cluster of one, renew_at_once() responds immediately.
/// 2. On a leader, renew_here() runs confirm_leadership(), renew_confirmed() and finish_renewal().
/// 3. A follower passes the renewal to the RenewalForwarder, which sends it to the leader in a
///    batch, or alone through renew_at_leader().
///
/// A forwarded renewal enters at renew_for_peer(), which takes path 1 or 2. A forwarded batch
/// enters at renew_batch_for_peer(), and renew_batch_here() takes path 2 with one confirmation for
/// all.
///
/// Only the primary lessor, which is the leader's, tracks the remaining TTLs. See
/// docs/decisions/0026-failover-and-leases.md.
namespace truss::server {
namespace {

/// The time that a revocation spends on the apply path for each key of its lease.
constexpr Duration kRevokedKeyCost = std::chrono::microseconds(3);

bool is_not_found(const Error& error) {
  return mvcc::errors::is(error, mvcc::errors::lease_not_found());
}

/// Returns the error if it is final. After a leader change it returns nullopt, so that the request
/// is retried.
std::optional<Error> final_local_error(const Error& error) {
  if (mvcc::errors::is(error, mvcc::errors::not_primary_lessor())) return std::nullopt;
  return error;
}

std::optional<Error> final_remote_error(const Error& error) {
  if (error.code == Code::kNotFound) return mvcc::errors::lease_not_found();
  return std::nullopt;
}

lease::LeaseInfo info_of(cluster::PeerLease lease) {
  std::sort(lease.keys.begin(), lease.keys.end());
  return {.id = static_cast<lease::LeaseId>(lease.id),
          .granted_ttl = lease.granted_ttl_seconds,
          .remaining_ttl = lease.ttl_seconds,
          .keys = std::move(lease.keys)};
}

/// Converts a result's error to the one that a peer expects over HTTP.
template <class T>
Result<T> for_peer(Result<T> answer) {
  if (answer) return answer;
  const Error& error = answer.error();
  if (is_not_found(error)) return fail(Code::kNotFound, "lease not found");
  if (error == errors::timeout()) {
    return fail(Code::kDeadlineExceeded,
                "waiting for node to catch up its applied index has timed out");
  }
  return fail(Code::kInvalidArgument, error.message);
}

/// Collects the results of a batch of renewals, and responds once. Thread: any.
class BatchResults {
 public:
  BatchResults(std::size_t count, RenewalForwarder::BatchCallback done)
      : ttls_(count, kRenewalUndecided), missing_(count), done_(std::in_place, std::move(done)) {}

  /// An error concerns the leader rather than the lease, so it fails the whole batch.
  void set(std::size_t position, const Result<std::int64_t>& ttl) {
    const std::lock_guard lock(mutex_);
    if (!ttl && !is_not_found(ttl.error())) return respond(Unexpected(ttl.error()));
    ttls_[position] = ttl.value_or(0);
    if (--missing_ == 0) respond(ttls_);
  }
  bool is_open() {
    const std::lock_guard lock(mutex_);
    return done_.has_value();
  }
  /// Responds without the results that are still missing.
  void close() {
    const std::lock_guard lock(mutex_);
    respond(ttls_);
  }

 private:
  void respond(Result<RenewalBatch> result) {
    if (done_) (*done_)(std::move(result));
    done_.reset();
  }

  std::mutex mutex_;
  RenewalBatch ttls_;
  std::size_t missing_;
  std::optional<OnceCallback<RenewalBatch>> done_;
};

}  // namespace

LeaseRequests::LeaseRequests(Dependencies dependencies)
    : p_(dependencies),
      member_(dependencies.member),
      forwarder_({member_, p_.executor, std::bind_front(&LeaseRequests::renew_at_leader, this),
                  std::bind_front(&LeaseRequests::renew_batch_here, this)}) {}

void LeaseRequests::grant(std::int64_t id, std::int64_t ttl_seconds, const auth::AuthInfo& by,
                          ApplyCallback done, const Requester& requester) {
  while (id == 0) id = static_cast<std::int64_t>(member_.request_ids.next() & INT64_MAX);
  p_.proposer.propose(Op::kLeaseGrant, encode_body(LeaseGrantRequest{ttl_seconds, id}), by,
                      std::move(done), requester);
}

void LeaseRequests::revoke(std::int64_t id, const auth::AuthInfo& by, ApplyCallback done,
                           const Requester& requester) {
  Requester charged = requester;
  // Fair admission charges a client for the keys that the revocation deletes.
  if (charged.client != 0) {
    const std::size_t keys = p_.lessor.key_count(lease::LeaseId{id});
    charged.work = kRevokedKeyCost * static_cast<Duration::rep>(keys);
  }
  p_.proposer.propose(Op::kLeaseRevoke, encode_body(LeaseRevokeRequest{id}), by, std::move(done),
                      charged);
}

void LeaseRequests::revoke_expired(lease::LeaseId id, raft::Term term, ApplyCallback done) {
  auth::AuthInfo root;
  if (p_.auth_store.enabled()) root = {std::string(auth::kRoot), p_.auth_store.revision()};
  revoke(static_cast<std::int64_t>(id), root, std::move(done),
         {.leader_term = term, .origin = p_.proposer.expiry_origin()});
}

// --- Renewal ---------------------------------------------------------------------------------

void LeaseRequests::renew(std::int64_t id, TtlCallback done) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  if (const auto ttl = renew_at_once(id)) return done(*ttl);
  auto respond = [done = std::move(done)](Result<std::int64_t> ttl) mutable {
    if (!ttl && is_not_found(ttl.error())) ttl = 0;
    done(std::move(ttl));
  };
  renew_here(id, [this, id, respond = std::move(respond)](Result<std::int64_t> ttl) mutable {
    if (ttl || final_local_error(ttl.error())) return respond(std::move(ttl));
    forwarder_.renew(id, std::move(respond));
  });
}

void LeaseRequests::renew_at_leader(std::int64_t id, TtlCallback done) {
  using Ask = LeaderRequest<std::int64_t>;
  Ask::Question question;
  question.here = [this, id](Ask::Callback answer) { renew_here(id, std::move(answer)); };
  question.there = [this, id](const std::string& url, Duration timeout, Ask::Callback answer) {
    member_.env.queries.lease_renew(url, id, timeout, std::move(answer));
  };
  question.final_here = final_local_error;
  question.final_there = final_remote_error;
  question.repeatable = true;
  Ask::begin(member_, p_.executor, std::move(question), std::move(done));
}

void LeaseRequests::renew_for_peer(std::int64_t id, TtlCallback done) {
  if (const auto ttl = renew_at_once(id)) return done(*ttl);
  renew_here(id, [done = std::move(done)](Result<std::int64_t> ttl) mutable {
    done(for_peer(std::move(ttl)));
  });
}

void LeaseRequests::renew_batch_for_peer(ByteView request, cluster::ExtensionReply reply) {
  auto ids = decode_renewal_batch(request);
  if (!ids || ids->empty()) return reply(fail(Code::kInvalidArgument, "malformed lease renewals"));
  OnceCallback<RenewalBatch> respond(
      [reply = std::move(reply)](const Result<RenewalBatch>& ttls) mutable {
        reply(ttls ? encode_renewal_batch(*ttls) : std::string());
      });
  p_.executor.post([this, ids = *std::move(ids), respond = std::move(respond)]() mutable {
    renew_batch_here(ids, std::move(respond));
  });
}

/// A batch holds the renewals of many clients, so one that waits for the apply loop must not delay
/// the others for long. After half an election timeout, it is reported as kRenewalUndecided.
void LeaseRequests::renew_batch_here(const RenewalBatch& ids,
                                     RenewalForwarder::BatchCallback done) {
  for (const std::int64_t id : ids) p_.lessor.note_renewal(lease::LeaseId{id});
  confirm_leadership([this, ids, done = std::move(done)](Result<> confirmed) mutable {
    if (!confirmed) return done(Unexpected(std::move(confirmed).error()));
    const auto results = std::make_shared<BatchResults>(ids.size(), std::move(done));
    for (std::size_t i = 0; i < ids.size(); ++i) {
      renew_confirmed(ids[i], std::bind_front(&BatchResults::set, results, i));
    }
    if (!results->is_open()) return;
    p_.executor.post_at(member_.clock().now() + member_.config.election_timeout / 2,
                        [results] { results->close(); });
  });
}

bool LeaseRequests::is_being_revoked(std::int64_t id) const {
  return member_.status.revocations.contains(id, member_.status.applied_index());
}

/// Renews the lease and returns its TTL if that needs neither another member nor another thread.
/// Otherwise returns nullopt, and a leader only keeps the lease from expiring until it is renewed.
std::optional<std::int64_t> LeaseRequests::renew_at_once(std::int64_t id) {
  if (!member_.status.is_leader) return std::nullopt;
  if (member_.status.alone && !is_being_revoked(id)) {
    if (const auto ttl = p_.lessor.renew_simply(lease::LeaseId{id})) return ttl;
  }
  p_.lessor.note_renewal(lease::LeaseId{id});
  return std::nullopt;
}

/// A quorum must confirm this leader after the renewal has arrived. Every revocation that was
/// acknowledged before is then in this member's log, and a successor can only restart the lease
/// later. The promised TTL therefore holds whatever the members' timeouts and clocks are.
void LeaseRequests::confirm_leadership(DoneCallback done) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  if (!member_.status.is_leader) return done(Unexpected(mvcc::errors::not_primary_lessor()));
  p_.proposer.confirm_leader(std::move(done));
}

void LeaseRequests::renew_here(std::int64_t id, TtlCallback done) {
  confirm_leadership([this, id, done = std::move(done)](Result<> confirmed) mutable {
    if (!confirmed) return done(Unexpected(std::move(confirmed).error()));
    renew_confirmed(id, std::move(done));
  });
}

/// The renewal waits for the apply loop only if unapplied entries could change the response.
void LeaseRequests::renew_confirmed(std::int64_t id, TtlCallback done) {
  if (!member_.status.is_leader) return done(Unexpected(mvcc::errors::not_primary_lessor()));
  if (p_.lessor.is_primary() && !is_being_revoked(id) && p_.lessor.contains(lease::LeaseId{id})) {
    return finish_renewal(id, std::move(done));
  }
  p_.proposer.linearizable_read_notify([this, id, done = std::move(done)](Result<> read) mutable {
    if (!read) return done(Unexpected(std::move(read).error()));
    finish_renewal(id, std::move(done));
  });
}

void LeaseRequests::finish_renewal(std::int64_t id, TtlCallback done) {
  const auto renewal = p_.lessor.renew(lease::LeaseId{id});
  // kAborted means that the lease has expired and was chosen for revocation, so wait for that.
  if (!renewal && renewal.error().code == Code::kAborted) {
    auto shared = std::make_shared<OnceCallback<std::int64_t>>(std::move(done));
    // The wait also ends when this member stops leading. Its successor may then keep the lease.
    return p_.lessor.when_gone(lease::LeaseId{id}, [&lessor = p_.lessor, id, shared] {
      (*shared)(Unexpected(lessor.contains(lease::LeaseId{id}) ? mvcc::errors::not_primary_lessor()
                                                               : mvcc::errors::lease_not_found()));
    });
  }
  if (!renewal) return done(Unexpected(renewal.error()));
  if (!renewal->clear_checkpoint) return done(renewal->ttl);
  // The lease has a checkpoint of its remaining TTL, which a checkpoint of 0 must clear first. The
  // executor proposes all checkpoints, so this entry cannot overtake the one that it clears.
  p_.executor.post([this, id, ttl = renewal->ttl,
                    respond = OnceCallback<std::int64_t>(std::move(done))]() mutable {
    const std::string body = encode_body(LeaseCheckpointRequest{{{lease::LeaseId{id}, 0}}});
    p_.proposer.propose(
        Op::kLeaseCheckpoint, body,
        [ttl, once = std::move(respond)](const Result<ApplyResponse>& cleared) mutable {
          once(cleared.transform([ttl](const ApplyResponse&) { return ttl; }));
        });
  });
}

// --- Time to live ----------------------------------------------------------------------------

void LeaseRequests::time_to_live(std::int64_t id, bool keys, LeaseCallback done) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  using Ask = LeaderRequest<lease::LeaseInfo>;
  Ask::Question question;
  question.here = [this, id, keys](Ask::Callback answer) { look_up(id, keys, std::move(answer)); };
  question.there = [this, id, keys](const std::string& url, Duration timeout,
                                    Ask::Callback answer) {
    member_.env.queries.lease_time_to_live(
        url, id, keys, timeout,
        [answer = std::move(answer)](Result<cluster::PeerLease> lease) mutable {
          answer(std::move(lease).transform(info_of));
        });
  };
  question.final_here = final_local_error;
  question.final_there = final_remote_error;
  question.repeatable = true;
  Ask::begin(member_, p_.executor, std::move(question), std::move(done));
}

void LeaseRequests::time_to_live_for_peer(std::int64_t id, bool keys, LeaseCallback done) {
  look_up(id, keys, [done = std::move(done)](Result<lease::LeaseInfo> info) mutable {
    done(for_peer(std::move(info)));
  });
}

/// The read comes first, because the lease may have just been granted or revoked through another
/// member, and because this leader may have been replaced.
void LeaseRequests::look_up(std::int64_t id, bool keys, LeaseCallback done) {
  if (member_.stopping) return done(Unexpected(errors::stopped()));
  if (!member_.status.is_leader) return done(Unexpected(mvcc::errors::not_primary_lessor()));
  p_.proposer.linearizable_read_notify(
      [this, id, keys, done = std::move(done)](Result<> read) mutable {
        if (!read) return done(Unexpected(std::move(read).error()));
        finish_look_up(id, keys, std::move(done));
      });
}

/// Only the primary lessor knows the remaining TTL, so check that role before and after reading.
void LeaseRequests::finish_look_up(std::int64_t id, bool keys, LeaseCallback done) {
  if (!p_.lessor.is_primary()) return done(Unexpected(mvcc::errors::not_primary_lessor()));
  auto info = p_.lessor.time_to_live(lease::LeaseId{id}, keys);
  if (!p_.lessor.is_primary()) return done(Unexpected(mvcc::errors::not_primary_lessor()));
  done(std::move(info));
}

}  // namespace truss::server
