#include "lease_keeper.h"

#include "codec.h"

namespace truss::client {
namespace {

constexpr const char* kKeepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";

}  // namespace

LeaseKeeper::LeaseKeeper(Router& router, std::int64_t id, Duration ttl, MonoTime granted_at,
                         std::string lock_key)
    : router_(router),
      id_(id),
      ttl_(ttl),
      lock_key_(std::move(lock_key)),
      renewed_at_(granted_at) {}

void LeaseKeeper::start() {
  router_.loop().post([self = shared_from_this()] { self->tick(); });
}

Duration LeaseKeeper::remaining() {
  const std::lock_guard lock(mutex_);
  // The last tenth allows for clocks that run at different rates, and for the holder's reaction.
  const Duration left = renewed_at_ + ttl_ / 10 * 9 - router_.loop().now();
  lost_ = lost_ || left <= Duration::zero() || router_.loop().closed();
  return lost_ ? Duration::zero() : left;
}

bool LeaseKeeper::wait_until_lost(Duration timeout) {
  Loop& loop = router_.loop();
  for (const MonoTime deadline = loop.now() + bounded(timeout);;) {
    const Duration left = remaining();
    if (left == Duration::zero()) return true;
    const Duration patience = deadline - loop.now();
    if (patience <= Duration::zero() || loop.thread().is_current()) return false;
    std::unique_lock lock(mutex_);
    loop.wait(stopped_, lock, std::min(left, patience), [&] { return lost_; });
  }
}

void LeaseKeeper::stop() {
  const std::lock_guard lock(mutex_);
  lost_ = true;
  stopped_.notify_all();
  Loop& loop = router_.loop();
  loop.post([&loop, self = shared_from_this()] { loop.thread().cancel(self->timer_); });
}

/// An overdue renewal does not delay the next attempt, because a member that has forwarded it to
/// an unreachable leader may not respond within the TTL.
void LeaseKeeper::tick() {
  const Duration left = remaining();
  if (left == Duration::zero()) return stop();
  const MonoTime now = router_.loop().now();
  const MonoTime due = renewed_at_ + ttl_ / 3;
  if (now >= due) renew(now + left);
  timer_ = router_.loop().after(now >= due ? ttl_ / 12 : due - now,
                                [self = shared_from_this()] { self->tick(); });
}

void LeaseKeeper::renew(MonoTime deadline) {
  pb::LeaseKeepAliveRequest renewal;
  renewal.set_id(id_);
  Request request{kKeepAlivePath, encode(renewal), Route::kRepeatable};
  request.streaming = true;
  request.deadline = deadline;
  const MonoTime sent = router_.loop().now();
  router_.start(request, [self = shared_from_this(), sent, deadline](const Router::Reply& reply) {
    const auto response = decode<pb::LeaseKeepAliveResponse>(kKeepAlivePath, reply.response);
    if (!response) return;
    if (response->ttl() <= 0) return self->stop();
    // A response can promise less than the granted TTL. It then counts as an older renewal.
    const std::int64_t granted = self->ttl_ / std::chrono::seconds(1);
    const MonoTime from = sent - std::chrono::seconds(granted - std::min(granted, response->ttl()));
    if (self->lock_key_.empty()) return self->extend(from);
    self->confirm(from, response->header().raft_term(), deadline);
  });
}

/// A replaced etcd leader can still acknowledge a renewal, which its successor never learns of. A
/// lock's renewal therefore counts only if a later linearizable read shows no newer raft term.
void LeaseKeeper::confirm(MonoTime sent, std::uint64_t term, MonoTime deadline) {
  pb::RangeRequest read;
  read.set_key(lock_key_);
  Request request{kRangePath, encode(read), Route::kRepeatable};
  request.deadline = deadline;
  const std::int64_t expected = key_revision_;
  router_.start(request, [=, self = shared_from_this()](const Router::Reply& reply) {
    const auto response = decode<pb::RangeResponse>(kRangePath, reply.response);
    if (!response) return;
    const std::int64_t found = response->kvs().empty() ? 0 : response->kvs(0).create_revision();
    if (expected != 0 && found != expected) return self->stop();
    if (response->header().raft_term() <= term) self->extend(sent);
  });
}

void LeaseKeeper::extend(MonoTime sent) {
  if (remaining() == Duration::zero()) return;
  const std::lock_guard lock(mutex_);
  renewed_at_ = std::max(renewed_at_, sent);
}

}  // namespace truss::client
