#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "truss/client/client.h"

namespace truss::client {

/// A lease that the client renews in the background after each third of its TTL.
///
/// The lease is lost when nine tenths of the TTL have passed since the last successful renewal was
/// sent, so the holder knows before the server expires it. It is also lost when a renewal finds it
/// revoked, or when the client is destroyed. A lost lease is never renewed again.
/// etcd 3.4 can confirm a renewal just after it has lost the leadership, which only a Lock detects.
/// Thread: any.
class Lease {
 public:
  /// Creates a lease. The server may raise a short TTL. Errors: those of Client; kInvalidArgument
  /// unless `ttl` is between one second and one year.
  [[nodiscard]] static Result<Lease> grant(Client& client, std::chrono::seconds ttl);

  /// Returns the ID that attaches a key to this lease in Client::put() or Put.
  std::int64_t id() const;
  /// Returns whether the lease is neither lost nor released. This needs no request.
  bool held() const;
  /// Returns true as soon as held() is false, and false after `timeout`. Inside a callback of the
  /// client, it does not wait.
  bool wait_until_lost(Duration timeout = Duration::max()) const;
  /// Revokes the lease, which deletes its keys. After an error, the lease expires instead. The
  /// destructor calls release() if the application has not. Errors: those of Client.
  [[nodiscard]] Result<> release();

  Lease(Lease&&) noexcept = default;
  Lease& operator=(Lease&&) noexcept = default;

 private:
  friend class Lock;
  struct Impl;
  explicit Lease(std::shared_ptr<Impl> impl) : impl_(std::move(impl)) {}
  std::shared_ptr<Impl> impl_;
};

}  // namespace truss::client
