#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "truss/common/error.h"
#include "truss/schema/buckets.h"

/// The messages with which a member reads verified records from the database of a peer.
namespace truss::extensions {

inline constexpr const char* kDatabaseExtension = "database";

/// One committed state of a database.
struct DatabaseState {
  std::uint64_t index = 0;     ///< the consistent index
  std::uint64_t term = 0;      ///< of that entry; 0 if unknown
  std::int64_t revision = 0;   ///< the newest revision; 0 if the page that holds it is corrupt
  std::int64_t compacted = 0;  ///< the last compaction that was scheduled; 0 if there was none
  std::uint64_t size_bytes = 0;

  friend bool operator==(const DatabaseState&, const DatabaseState&) = default;
};

/// A place in a bucket: just before `key`, or after all keys.
struct BucketPosition {
  bool at_end = false;
  std::string key{};

  static BucketPosition end() { return {true}; }
  /// The place in the bucket `key` that follows all records of `revision`.
  static BucketPosition after_revision(std::int64_t revision);
  friend auto operator<=>(const BucketPosition&, const BucketPosition&) = default;
};

/// Asks for the records in [from, end) that a database has in the state `target`, once the
/// compaction that is scheduled in that state has finished.
struct RecordQuery {
  DatabaseState target;
  schema::BucketId bucket = schema::BucketId::kKey;
  BucketPosition from;
  BucketPosition end;
  bool checksums = false;  ///< the requester probably has the values; see RecordChunk::checksums

  friend bool operator==(const RecordQuery&, const RecordQuery&) = default;
};

struct RecordChunk {
  /// If true, the source cannot supply the records in [from, next). Otherwise `records` are all
  /// the records in that range.
  bool unavailable = false;
  BucketPosition next;
  std::vector<std::pair<std::string, std::string>> records{};
  bool checksums = false;  ///< `records` hold value_checksum() in place of each value

  friend bool operator==(const RecordChunk&, const RecordChunk&) = default;
};

/// Returns the length and the CRC-32C of a value, in eight bytes.
std::string value_checksum(ByteView value);

struct DatabaseRequest {
  enum class Kind : std::uint8_t {
    kPin,      ///< keep the present state for this requester, and describe it
    kRead,     ///< answer `query` from that state, or from a newer one if it has expired
    kRelease,  ///< the state is no longer needed
  };
  Kind kind = Kind::kPin;
  std::uint64_t requester = 0;
  RecordQuery query{};

  friend bool operator==(const DatabaseRequest&, const DatabaseRequest&) = default;
};

struct DatabaseResponse {
  std::optional<DatabaseState> state{};  ///< for kPin; nullopt if the peer has no usable state
  RecordChunk chunk{};                   ///< for kRead

  friend bool operator==(const DatabaseResponse&, const DatabaseResponse&) = default;
};

/// Format: protobuf, followed by its CRC-32C in four bytes.
std::string encode(const DatabaseRequest& request);
std::string encode(const DatabaseResponse& response);
/// Errors: kInvalidArgument.
Result<DatabaseRequest> decode_database_request(ByteView bytes);
Result<DatabaseResponse> decode_database_response(ByteView bytes);

}  // namespace truss::extensions
