#pragma once

#include <cstdint>
#include <string>

#include "truss/common/error.h"
#include "truss/common/field_reader.h"
#include "truss/schema/key_value.h"

namespace truss::archive {

/// A block is a protobuf message whose fields, in their order, are the records.
/// Format: these numbers are stored, and keep their meaning for ever.
enum class Tag : std::uint32_t {
  // In segments.
  kTime = 1,       ///< number: when the records that follow were seen, ms since 1970
  kRevision = 2,   ///< number, 0: the next revision begins
  kPut = 3,        ///< mvccpb.KeyValue without mod_revision
  kDelete = 4,     ///< the key
  kLease = 5,      ///< leasepb.Lease: it exists; TTL 0 if that isn't known
  kLeaseGone = 6,  ///< number: its id
  kNoLeases = 7,   ///< number, 0: all are gone but those named from here on
  kMembers = 8,    ///< `NAME=PEER_URL,…`
  kHash = 9,       ///< a ClusterHash
  kAway = 10,      ///< number: since this time nobody watched, until the next kTime
  // In bases.
  kBucket = 11,  ///< its name
  kKey = 12,     ///< of the kValue that follows in the same block
  kValue = 13,
};

inline void add_record(std::string& records, Tag tag, std::int64_t number) {
  PbWriter(records).put_varint(static_cast<std::uint32_t>(tag), static_cast<std::uint64_t>(number));
}
inline void add_record(std::string& records, Tag tag, ByteView bytes) {
  PbWriter(records).put_bytes(static_cast<std::uint32_t>(tag), bytes);
}

/// What the cluster answered to HashKV.
struct ClusterHash {
  std::int64_t revision = 0;
  std::int64_t compact_revision = 0;  ///< 0: never
  std::uint32_t hash = 0;
};
std::string encode_cluster_hash(const ClusterHash& hash);
/// *Errors:* kCorruption.
Result<ClusterHash> decode_cluster_hash(ByteView bytes);

/// Writes the canonical form of `kv` over `room`, and returns it.
ByteView canonical(const schema::KeyValueView& kv, std::string& room);

}  // namespace truss::archive
