#pragma once

#include <atomic>

#include "router.h"
#include "truss/client/lease.h"

namespace truss::client {

/// Renews one lease, and knows until when the server cannot expire it. The readers compare that
/// time with the clock, so a stalled loop cannot prolong it.
///
/// Thread: any for the public functions, and the loop for the private ones.
class LeaseKeeper : public std::enable_shared_from_this<LeaseKeeper> {
 public:
  /// `granted_at` is when the grant was sent. `lock_key` is empty unless the lease holds a lock.
  LeaseKeeper(Router& router, std::int64_t id, Duration ttl, MonoTime granted_at,
              std::string lock_key);

  std::int64_t id() const { return id_; }
  Duration ttl() const { return ttl_; }
  const std::string& lock_key() const { return lock_key_; }
  void start();
  /// From now on, the lease is lost unless the lock's key exists with this create revision.
  void expect_key(std::int64_t revision) { key_revision_ = revision; }
  /// Returns how long the lease stays held without another renewal. Zero is final.
  Duration remaining();
  bool wait_until_lost(Duration timeout);
  void stop();

 private:
  void tick();
  void renew(MonoTime deadline);
  void confirm(MonoTime sent, std::uint64_t term, MonoTime deadline);
  void extend(MonoTime sent);

  Router& router_;
  const std::int64_t id_;
  const Duration ttl_;
  const std::string lock_key_;
  std::atomic<std::int64_t> key_revision_ = 0;
  TimerId timer_ = TimerId::kNone;

  std::mutex mutex_;  ///< Guards the members below. Only the loop writes `renewed_at_`.
  std::condition_variable_any stopped_;
  MonoTime renewed_at_;
  bool lost_ = false;
};

struct Lease::Impl {
  /// `lock_prefix` is empty unless the lease holds a lock.
  static Result<Lease> grant(Client& client, std::chrono::seconds ttl,
                             const std::string& lock_prefix);
  ~Impl();
  Result<> release();

  std::shared_ptr<Router> router;
  std::shared_ptr<LeaseKeeper> keeper;
  std::atomic<bool> released = false;
};

}  // namespace truss::client
