#pragma once

#include <chrono>
#include <functional>
#include <string_view>

#include "calls/context.h"
#include "calls/method.h"
#include "truss/mvcc/cost.h"

/// What a request is expected to cost, and who is charged for it. Only the proportions of these
/// weights matter much, because admission corrects them with measured times.
namespace truss::api {

/// Work of at least this cost does not run in the pool of small reads.
inline constexpr Duration kMediumRead = std::chrono::milliseconds(2);

/// Returns the time that encoding and sending a response of `bytes` takes.
constexpr Duration response_cost(std::uint64_t bytes) {
  return std::chrono::nanoseconds(2 * bytes);
}

constexpr Duration encoding_cost(const mvcc::Cost& cost) {
  return response_cost(static_cast<std::uint64_t>(cost.bytes_returned));
}

constexpr Duration read_cost(const mvcc::Cost& cost) {
  return std::chrono::nanoseconds(50 * cost.keys_scanned + 1'000 * cost.keys_returned +
                                  cost.bytes_examined / 2) +
         encoding_cost(cost);
}

/// Returns the time for the operations of a transaction of `bytes`, even if they find no keys.
constexpr Duration operations_cost(std::size_t bytes) {
  return std::chrono::nanoseconds(25 * bytes);
}

/// Returns the time for converting `bytes` from or to JSON.
constexpr Duration json_cost(std::size_t bytes) { return std::chrono::nanoseconds(16 * bytes); }

/// Returns the time for listing, authorizing and encoding `count` leases or keys of a lease.
constexpr Duration listing_cost(std::size_t count) { return std::chrono::nanoseconds(400 * count); }

/// Returns the time that a write spends on the apply path, for server::Requester::work.
constexpr Duration apply_cost(const mvcc::Cost& cost) {
  return read_cost(cost) + std::chrono::microseconds(3 * cost.keys_written);
}

/// Makes admission charge the call to its client. Call it again when the user is known.
inline void charge_to_client(const Context& context, CallInfo& info) {
  if (!context.options.client_fairness) return;
  const std::hash<std::string_view> hash;
  // Setting the lowest bit avoids client 0, which bypasses admission.
  info.requester.client = hash(client_key(info)) | 1;
  info.requester.connection = hash(info.caller.address);
  info.requester.throttled = info.cost != nullptr ? &info.cost->throttled : nullptr;
}

}  // namespace truss::api
