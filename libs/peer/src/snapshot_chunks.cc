#include "truss/peer/snapshot_chunks.h"

#include <utility>

#include "truss/common/coding.h"
#include "truss/common/crc32c.h"

namespace truss::peer {
namespace {

// The size of the three 64-bit numbers at the start of the header chunk.
constexpr std::size_t kHeadNumbers = 24;

}  // namespace

void write_chunk_prefix(ByteView bytes, char* to) {
  store_be32(to, static_cast<std::uint32_t>(bytes.size()));
  store_be32(to + 4, crc32c(bytes));
}

void write_snapshot_head(const SnapshotHead& head, raft::MessageForm form, std::string& out) {
  std::string chunk(kHeadNumbers, '\0');
  store_be64(chunk.data(), head.image);
  store_be64(chunk.data() + 8, head.size_bytes);
  store_be64(chunk.data() + 16, head.offset);
  raft::encode(head.message, form, chunk);
  char prefix[kChunkPrefixBytes];
  write_chunk_prefix(chunk, prefix);
  out.append(prefix, sizeof prefix).append(chunk);
}

Result<SnapshotHead> read_snapshot_head(ByteView chunk) {
  if (chunk.size() < kHeadNumbers) return fail(Code::kCorruption, "unexpected EOF");
  SnapshotHead head{
      load_be64(chunk.data()), load_be64(chunk.data() + 8), load_be64(chunk.data() + 16), {}};
  TRUSS_ASSIGN(head.message, raft::decode_message(chunk.substr(kHeadNumbers)));
  if (head.message.type != raft::MessageType::kSnap) {
    return fail(Code::kCorruption, "wrong raft message type");
  }
  if (head.offset > head.size_bytes)
    return fail(Code::kCorruption, "the offset is past the end of the snapshot");
  return head;
}

Result<std::optional<ByteView>> SnapshotChunkReader::receive(ByteView& bytes) {
  if (!prefix_) {
    const auto prefix = gather_.take(bytes, kChunkPrefixBytes);
    if (!prefix) return std::nullopt;
    prefix_ = {load_be32(prefix->data()), load_be32(prefix->data() + 4)};
    if (prefix_->length == 0 || prefix_->length > max_bytes_) {
      return fail(Code::kResourceExhausted,
                  "invalid snapshot chunk size of " + std::to_string(prefix_->length) + " bytes");
    }
  }
  const auto chunk = gather_.take(bytes, prefix_->length);
  if (!chunk) return std::nullopt;
  const std::uint32_t want = std::exchange(prefix_, std::nullopt)->crc;
  if (crc32c(*chunk) != want) return fail(Code::kDataLoss, "checksum mismatch in a snapshot chunk");
  // Only the first chunk, which is the header, may exceed this size.
  max_bytes_ = kMaxChunkBytes;
  return *chunk;
}

}  // namespace truss::peer
