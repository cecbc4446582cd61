#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "truss/cluster/extension.h"
#include "truss/lease/lessor.h"
#include "truss/raft/types.h"

/// The message with which a leader passes the leases' remaining times to its successor. The
/// response is empty. Format: the term, and then the ID and the nanoseconds of each lease, as
/// little-endian 64-bit integers.
namespace truss::extensions {

inline constexpr const char* kLeaseTimesExtension = "leases";
inline constexpr std::size_t kLeaseTermBytes = 8;
inline constexpr std::size_t kLeaseTimeBytes = 16;
inline constexpr std::size_t kLeasesPerMessage =
    (cluster::kMaxExtensionRequestBytes - kLeaseTermBytes) / kLeaseTimeBytes;

/// The time that some leases had left when the leader before `term` stopped renewing them.
struct LeaseTimes {
  raft::Term term;
  std::vector<lease::TimeLeft> leases;
};

std::string encode_lease_times(raft::Term term, std::span<const lease::TimeLeft> leases);
/// Returns nullopt if the message is malformed.
std::optional<LeaseTimes> decode_lease_times(ByteView message);

}  // namespace truss::extensions
