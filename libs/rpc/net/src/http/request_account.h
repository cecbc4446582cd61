#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>

#include "http/service_table.h"
#include "truss/common/parse_number.h"
#include "truss/net/server.h"

namespace truss::net {

/// A connection's calls are charged to the MemoryAccount in steps of this size, so typical calls
/// take no lock. The uncharged rest must be small, because there can be thousands of connections.
inline constexpr std::size_t kCallStepBytes = 16u << 10;

/// Returns how much of the announced body has not arrived, or 0 if there is no announcement.
inline std::size_t missing_body_bytes(const HttpRequest& request) {
  const auto length = parse_number<std::size_t>(request.header("content-length")).value_or(0);
  return length - std::min(length, request.body.size());
}

/// Whether a request that has not ended, and holds `bytes`, can be dropped when it stalls. An open
/// stream may be silent, so its header counts only if it is excessive.
inline bool is_droppable_request(std::size_t bytes, std::size_t stream_head_bytes) {
  return bytes > std::min(kSmallMessageBytes, kCallStepBytes + stream_head_bytes);
}

/// Accounts for the memory held by one connection's unfinished requests. Each connection has a
/// small allowance of its own, and borrows anything beyond that from a budget shared by the whole
/// server. All memory must be released before the server is destroyed.
///
/// Thread: one net thread.
class RequestAccount {
 public:
  /// `address` is the client's, with its port.
  RequestAccount(const ServerOptions& options, const ServiceTable& table, std::string_view address)
      : options_(options),
        lent_(table.lent_bytes()),
        charge_(table.memory(), MemoryAccount::Kind::kCalls, address, kCallStepBytes) {}

  /// Sets `share`, the memory accounted to one request, to `bytes`. Returns false and changes
  /// nothing if that would exceed a limit. The request has announced `missing_bytes` more.
  [[nodiscard]] bool hold(std::size_t& share, std::size_t bytes, std::size_t missing_bytes = 0) {
    if (exceeds_connection(share, bytes)) return false;
    charge_.announce(std::min<std::size_t>(missing_bytes, options_.max_buffered_request_bytes));
    const std::size_t held = held_ - share + bytes;
    const std::size_t needed = held / kStepBytes * kStepBytes;  // the rest is the allowance
    if (held > held_ && !grow(held, needed - borrowed_)) return false;
    if (needed < borrowed_) lent_.fetch_sub(borrowed_ - needed);
    charge_.shrink_to(held);
    borrowed_ = needed;
    held_ = held;
    share = bytes;
    return true;
  }
  void release(std::size_t& share) { (void)hold(share, 0); }
  /// Whether hold() would exceed this connection's own limit, regardless of other connections.
  bool exceeds_connection(std::size_t share, std::size_t bytes) const {
    return held_ - share + bytes > options_.max_buffered_request_bytes;
  }

 private:
  /// Memory is borrowed in steps of this size, so typical requests never touch the shared counter.
  static constexpr std::size_t kStepBytes = 64u << 10;

  /// Charges `held`, and borrows `bytes` more.
  bool grow(std::size_t held, std::size_t bytes) {
    if (bytes == 0) return charge_.grow_to(held);
    const std::size_t all = lent_.fetch_add(bytes) + bytes;
    const bool fits = all <= options_.max_unfinished_request_bytes && charge_.grow_to(held);
    if (!fits) lent_.fetch_sub(bytes);
    return fits;
  }

  const ServerOptions& options_;
  std::atomic<std::size_t>& lent_;
  MemoryAccount::Charge charge_;
  std::size_t held_ = 0;
  std::size_t borrowed_ = 0;
};

}  // namespace truss::net
