#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <string>

#include "truss/client/lease.h"
#include "truss/client/txn.h"

namespace truss::client {

struct LockOptions {
  /// The lock of a holder that has crashed becomes free after this time.
  std::chrono::seconds ttl{10};
  /// The longest wait for other holders. Zero takes the lock only if it is free.
  Duration wait = Duration::max();
  /// The waiting thread calls this function regularly, and gives up if it returns true.
  std::function<bool()> canceled = nullptr;
};

/// A distributed lock that also excludes `etcdctl lock` and Go's concurrency.Mutex. Waiters get it
/// in order of arrival. Every Lock has its own Lease, so it is not reentrant, and it excludes other
/// threads of the same client. The destructor releases the lock. Thread: any.
class Lock {
 public:
  /// Waits for the lock `name`, which uses all keys that start with `name/`. Errors: those of
  /// Lease::grant(); kDeadlineExceeded after `options.wait`; kCanceled; kAborted if the lease was
  /// lost during the wait. After any error, the caller can try again.
  [[nodiscard]] static Result<Lock> acquire(Client& client, const std::string& name,
                                            const LockOptions& options = {});

  /// Returns a condition that is true only while the cluster regards this object as the holder.
  /// Add it to every transaction that the lock protects: a process can stall after held().
  Compare fence() const { return Compare::create_revision(key_, Is::kEqual, revision_); }
  /// Returns the fencing token for other systems. Every later holder has a greater one.
  std::int64_t revision() const { return revision_; }
  const std::string& key() const { return key_; }

  /// Becomes false before the server can expire the lock and give it to another client. If another
  /// client deletes key(), the next renewal notices that.
  bool held() const { return lease_.held(); }
  /// Returns true as soon as held() is false, and false after `timeout`.
  bool wait_until_lost(Duration timeout = Duration::max()) const {
    return lease_.wait_until_lost(timeout);
  }
  /// Frees the lock. After an error, the lock becomes free when its TTL ends.
  [[nodiscard]] Result<> release() { return lease_.release(); }

 private:
  friend class Leader;
  Lock(Lease lease, std::string key) : lease_(std::move(lease)), key_(std::move(key)) {}
  [[nodiscard]] static Result<Lock> acquire_with_value(Client& client, const std::string& name,
                                                       const std::string& value,
                                                       const LockOptions& options);
  [[nodiscard]] Result<> set_value(const std::string& value);

  Lease lease_;
  std::string key_;
  std::int64_t revision_ = 0;
};

}  // namespace truss::client
