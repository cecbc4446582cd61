#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/peer/gather.h"
#include "truss/raft/codec.h"

/// A resumable snapshot transfer that Truss members use with each other instead of POST
/// /raft/snapshot.
///
/// Format: the body of POST /raft/snapshot/chunks is a sequence of chunks. Each chunk is a
/// big-endian uint32 length, a big-endian uint32 CRC-32C of the payload, and the payload. The first
/// payload is the header: image ID, size and offset as big-endian uint64 values, followed by a
/// raftpb.Message (MsgSnap). The remaining payloads hold the database from `offset` to its end.
///
/// `GET /raft/snapshot/chunks?image=HEX` returns, in decimal, how many bytes of that image the
/// member already has. If a peer returns anything else, the sender uses POST /raft/snapshot.
namespace truss::peer {

inline constexpr char kSnapshotChunksPath[] = "/raft/snapshot/chunks";
inline constexpr std::size_t kChunkPrefixBytes = 8;
inline constexpr std::size_t kMaxChunkBytes = 1u << 20;

struct SnapshotHead {
  /// Identifies the database image among the sender's images. A transfer can resume only with bytes
  /// from the same image.
  std::uint64_t image = 0;
  std::uint64_t size_bytes = 0;  ///< size of the whole database
  std::uint64_t offset = 0;      ///< position of the first data chunk in the database
  raft::Message message;
};

/// Writes the length and checksum of the payload `bytes` to `to`, which must hold kChunkPrefixBytes
/// bytes.
void write_chunk_prefix(ByteView bytes, char* to);
/// Appends the header chunk to `out`.
void write_snapshot_head(const SnapshotHead& head, raft::MessageForm form, std::string& out);
/// Decodes the payload of the header chunk.
/// Errors: kCorruption if it is malformed, is not a MsgSnap, or has an offset greater than its
/// size.
Result<SnapshotHead> read_snapshot_head(ByteView chunk);

/// Splits a request body into chunks and verifies their checksums. Not thread-safe.
class SnapshotChunkReader {
 public:
  /// `max_head_bytes` limits the header chunk, which may be larger than the data chunks.
  explicit SnapshotChunkReader(std::uint64_t max_head_bytes) : max_bytes_(max_head_bytes) {}

  /// Consumes input from the front of `bytes` and returns the payload of the next chunk, or nullopt
  /// if more input is needed. The payload is valid until the next call, or until the buffer behind
  /// `bytes` is released.
  /// Errors: kResourceExhausted if the chunk is too large; kDataLoss if its checksum is wrong. The
  /// reader cannot be used after an error.
  Result<std::optional<ByteView>> receive(ByteView& bytes);

 private:
  struct Prefix {
    std::uint32_t length = 0;
    std::uint32_t crc = 0;
  };

  Gather gather_;
  std::uint64_t max_bytes_;
  std::optional<Prefix> prefix_;
};

}  // namespace truss::peer
