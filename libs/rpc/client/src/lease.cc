#include "truss/client/lease.h"

#include <charconv>

#include "codec.h"
#include "lease_keeper.h"
#include "truss/client/error_kind.h"
#include "truss/common/random.h"

namespace truss::client {
namespace {

constexpr const char* kGrantPath = "/etcdserverpb.Lease/LeaseGrant";
constexpr std::chrono::seconds kMaxLeaseTtl = std::chrono::days(366);
/// A lease can outlast its TTL, because it does not expire while the cluster has no leader.
constexpr Duration kRevocationGrace = std::chrono::minutes(10);

/// Returns the granted TTL. The client chooses the ID, so a retry cannot create a second lease.
Result<std::chrono::seconds> grant_with_id(Router& router, std::int64_t id,
                                           std::chrono::seconds ttl) {
  pb::LeaseGrantRequest request;
  request.set_id(id);
  request.set_ttl(ttl.count());
  const auto response = decode<pb::LeaseGrantResponse>(
      kGrantPath, router.call_with_retries({kGrantPath, encode(request), Route::kRepeatable}));
  if (failed_with(response, ErrorKind::kLeaseExists)) return ttl;
  if (!response) return Unexpected(response.error());
  return std::chrono::seconds(std::clamp<std::int64_t>(response->ttl(), 0, kMaxLeaseTtl.count()));
}

/// Names the key as Go's concurrency package does.
std::string lock_key_of(const std::string& prefix, std::int64_t lease) {
  if (prefix.empty()) return {};
  char digits[16];
  return prefix + std::string(digits, std::to_chars(digits, std::end(digits), lease, 16).ptr);
}

/// Repeats a revocation until `request.deadline`, because the key of an abandoned lease would block
/// a lock. Thread: the loop.
void revoke_in_background(Router& router, const Request& request) {
  router.start(request, [&router, request](const Router::Reply& reply) {
    if (reply.response || !is_transient(reply.response.error()) ||
        router.loop().now() >= request.deadline)
      return;
    router.loop().after(retry_pause(1),
                        [&router, request] { revoke_in_background(router, request); });
  });
}

}  // namespace

Result<Lease> Lease::Impl::grant(Client& client, std::chrono::seconds ttl,
                                 const std::string& lock_prefix) {
  if (ttl.count() < 1 || ttl > kMaxLeaseTtl)
    return fail(Code::kInvalidArgument, "the TTL must be between one second and one year");
  TRUSS_ASSIGN(auto shared, Router::of(client));
  const auto id = static_cast<std::int64_t>((entropy64() >> 1) | 1);
  const MonoTime sent = shared->loop().now();
  TRUSS_ASSIGN(const Duration granted, grant_with_id(*shared, id, ttl));
  auto impl = std::make_shared<Impl>();
  impl->keeper =
      std::make_shared<LeaseKeeper>(*shared, id, granted, sent, lock_key_of(lock_prefix, id));
  impl->router = std::move(shared);
  if (impl->keeper->remaining() == Duration::zero())
    return fail(Code::kDeadlineExceeded, "granting the lease took as long as its TTL");
  impl->keeper->start();
  return Lease(std::move(impl));
}

Lease::Impl::~Impl() {
  if (router->loop().is_inherited()) {
    abandon(std::move(keeper));
    abandon(std::move(router));
  } else if (!released) {
    (void)release();  // The lease expires if this fails.
  }
}

Result<> Lease::Impl::release() {
  TRUSS_TRY(router->loop().check_has_thread());
  const bool first = !released.exchange(true);
  keeper->stop();
  pb::LeaseRevokeRequest revocation;
  revocation.set_id(keeper->id());
  Request request{"/etcdserverpb.Lease/LeaseRevoke", encode(revocation), Route::kRepeatable};
  Loop& loop = router->loop();
  request.deadline = loop.now() + keeper->ttl();
  const auto response = router->call_with_retries(request);
  if (response || response.error().code == Code::kNotFound) return {};
  request.deadline += kRevocationGrace;
  if (first) loop.post([to = router.get(), request] { revoke_in_background(*to, request); });
  return Unexpected(response.error());
}

Result<Lease> Lease::grant(Client& client, std::chrono::seconds ttl) {
  return Impl::grant(client, ttl, {});
}

// No lease has the ID -1, so a put with it fails. With 0, the key would never expire.
std::int64_t Lease::id() const { return impl_ == nullptr ? -1 : impl_->keeper->id(); }

bool Lease::held() const {
  return impl_ != nullptr && !impl_->router->loop().is_inherited() &&
         impl_->keeper->remaining() > Duration::zero();
}

bool Lease::wait_until_lost(Duration timeout) const {
  return !held() || impl_->keeper->wait_until_lost(timeout);
}

Result<> Lease::release() {
  if (impl_ == nullptr) return moved_from();
  return impl_->release();
}

}  // namespace truss::client
