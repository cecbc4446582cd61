#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/coding.h"

/// The messages with which a follower has a Truss leader renew many leases at once. Both are lists
/// of big-endian 64-bit integers. The request holds lease IDs, and the response holds a TTL in
/// seconds for each, or 0 if the lease does not exist. An empty response asks for another attempt.
namespace truss::extensions {

inline constexpr const char* kRenewalsExtension = "lease-renewals";
inline constexpr std::size_t kMaxRenewalsPerBatch = 4096;
/// In place of a TTL: this renewal is still waiting, and the follower should repeat it by itself.
inline constexpr std::int64_t kRenewalUndecided = -1;

using RenewalBatch = std::vector<std::int64_t>;

inline std::string encode_renewal_batch(std::span<const std::int64_t> numbers) {
  std::string body(numbers.size_bytes(), '\0');
  for (std::size_t i = 0; i < numbers.size(); ++i) {
    store_be64(body.data() + i * sizeof(std::int64_t), static_cast<std::uint64_t>(numbers[i]));
  }
  return body;
}

/// Returns nullopt if the body is malformed or too long.
inline std::optional<RenewalBatch> decode_renewal_batch(ByteView body) {
  const std::size_t count = body.size() / sizeof(std::int64_t);
  if (body.size() % sizeof(std::int64_t) != 0 || count > kMaxRenewalsPerBatch) return std::nullopt;
  RenewalBatch numbers(count);
  for (std::size_t i = 0; i < count; ++i) {
    numbers[i] = static_cast<std::int64_t>(load_be64(body.data() + i * sizeof(std::int64_t)));
  }
  return numbers;
}

}  // namespace truss::extensions
