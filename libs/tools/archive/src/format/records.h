#pragma once

#include <cstdint>
#include <string>

#include "truss/common/error.h"
#include "truss/common/message.h"
#include "truss/schema/key_value.h"

namespace truss::archive {

/// The types of records. A block is a protobuf message, and each of its fields is one record.
/// Format: these numbers are stored, so their meaning must never change.
enum class Tag : std::uint32_t {
  // In segments, which hold the changes after a base backup.
  kTime = 1,       ///< Number: when the following records were seen, in ms since 1970.
  kRevision = 2,   ///< Number, always 0: the next revision begins.
  kPut = 3,        ///< An mvccpb.KeyValue without mod_revision.
  kDelete = 4,     ///< The deleted key.
  kLease = 5,      ///< A leasepb.Lease that exists. Its TTL is 0 if unknown.
  kLeaseGone = 6,  ///< Number: the ID of a lease that no longer exists.
  kNoLeases = 7,   ///< Number, always 0: only the leases in later kLease records exist.
  kMembers = 8,    ///< The members, as `NAME=PEER_URL,…`.
  kHash = 9,       ///< A ClusterHash.
  /// Number: the next revision may have been written at any time since this time, in ms since 1970.
  kUnobserved = 10,
  kRevisionDigests = 14,  ///< Of the last revisions, at the end of an encrypted segment.
  kOverlap = 15,  ///< The same digests, as the cluster reported them when a new writer resumed.
  // In base backups.
  kBucket = 11,  ///< The name of the bucket that begins.
  kKey = 12,     ///< The key of the kValue record that follows in the same block.
  kValue = 13,
};

inline void add_record(std::string& records, Tag tag, std::int64_t number) {
  PbWriter(records).put_varint(static_cast<std::uint32_t>(tag), static_cast<std::uint64_t>(number));
}
inline void add_record(std::string& records, Tag tag, ByteView bytes) {
  PbWriter(records).put_bytes(static_cast<std::uint32_t>(tag), bytes);
}

/// The cluster's response to a HashKV request.
struct ClusterHash {
  std::int64_t revision = 0;
  std::int64_t compact_revision = 0;  ///< 0 if the cluster has never been compacted.
  std::uint32_t hash = 0;
};
inline constexpr auto kClusterHashLayout = [](auto& hash, auto& field) {
  field(1, hash.revision);
  field(2, hash.compact_revision);
  field(3, hash.hash);
};
std::string encode_cluster_hash(const ClusterHash& hash);
/// *Errors:* kCorruption.
Result<ClusterHash> decode_cluster_hash(ByteView bytes);

/// Returns the text whose digest begins ObjectHeader::access for a cluster of 3.5 or later.
inline std::string auth_status_text(bool enabled, std::uint64_t auth_revision) {
  return (enabled ? "1 " : "0 ") + std::to_string(auth_revision);
}

/// Encodes `kv` in canonical form into `buffer`, and returns a view of the buffer.
ByteView canonical(const schema::KeyValueView& kv, std::string& buffer);

}  // namespace truss::archive
