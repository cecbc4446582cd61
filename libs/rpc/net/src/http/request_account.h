#pragma once

#include <atomic>
#include <cstddef>

#include "truss/net/server.h"

namespace truss::net {

/// The memory that one connection's unfinished requests hold. Beyond a first part, which every
/// connection has for itself, it is borrowed from what the server allows all of them together.
/// Everything must be released before the server goes.
///
/// Lives on: one net thread.
class RequestAccount {
 public:
  /// \param lent  bytes that all connections of the server have borrowed
  RequestAccount(const ServerOptions& options, std::atomic<std::size_t>& lent)
      : options_(options), lent_(lent) {}

  /// Makes `share`, the part of one request, `bytes`. False, and nothing changes, if they don't
  /// fit.
  [[nodiscard]] bool hold(std::size_t& share, std::size_t bytes) {
    if (exceeds_connection(share, bytes)) return false;
    const std::size_t held = held_ - share + bytes;
    const std::size_t needed = held / kStepBytes * kStepBytes;
    if (needed > borrowed_ && !borrow(needed - borrowed_)) return false;
    if (needed < borrowed_) lent_.fetch_sub(borrowed_ - needed);
    borrowed_ = needed;
    held_ = held;
    share = bytes;
    return true;
  }
  void release(std::size_t& share) { (void)hold(share, 0); }
  /// Whether hold() fails for the bound of this connection, whatever the others hold.
  bool exceeds_connection(std::size_t share, std::size_t bytes) const {
    return held_ - share + bytes > options_.max_buffered_request_bytes;
  }

 private:
  /// Borrowing goes in steps, so usual calls never touch what threads share.
  static constexpr std::size_t kStepBytes = 64u << 10;
  /// A process that is short of memory must still hear the requests that free some.
  static constexpr std::size_t kAlwaysLentBytes = 16u << 20;

  bool borrow(std::size_t bytes) {
    const std::size_t all = lent_.fetch_add(bytes) + bytes;
    const bool fits =
        all <= options_.max_unfinished_request_bytes &&
        (all <= kAlwaysLentBytes || !options_.has_memory || options_.has_memory(bytes));
    if (!fits) lent_.fetch_sub(bytes);
    return fits;
  }

  const ServerOptions& options_;
  std::atomic<std::size_t>& lent_;
  std::size_t held_ = 0;
  std::size_t borrowed_ = 0;
};

}  // namespace truss::net
