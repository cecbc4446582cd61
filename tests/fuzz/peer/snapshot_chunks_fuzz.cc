// Treats the input as a chunked snapshot. The result must not depend on how the input is split, the
// reader must buffer at most one chunk, and an accepted header must survive a round trip.
#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/check.h"
#include "truss/peer/snapshot_chunks.h"

using namespace truss;        // NOLINT: one file
using namespace truss::peer;  // NOLINT

namespace {

struct Outcome {
  std::vector<std::string> chunks;
  Code end = Code::kOk;
  friend bool operator==(const Outcome&, const Outcome&) = default;
};

Outcome read(ByteView bytes, std::size_t cut) {
  SnapshotChunkReader reader(1u << 16);
  Outcome out;
  while (!bytes.empty()) {
    ByteView piece = bytes.substr(0, cut);
    bytes.remove_prefix(piece.size());
    while (!piece.empty()) {
      const auto chunk = reader.receive(piece);
      if (!chunk) {
        out.end = chunk.error().code;
        return out;
      }
      if (*chunk) out.chunks.emplace_back(**chunk);
    }
  }
  return out;
}

void check_head(ByteView chunk) {
  const auto head = read_snapshot_head(chunk);
  if (!head) return;
  TRUSS_CHECK(head->offset <= head->size_bytes);
  std::string again;
  write_snapshot_head(*head, raft::MessageForm::k36, again);
  const auto same = read_snapshot_head(ByteView(again).substr(kChunkPrefixBytes));
  TRUSS_CHECK(same && same->image == head->image && same->size_bytes == head->size_bytes &&
              same->offset == head->offset && same->message == head->message);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const ByteView bytes(reinterpret_cast<const char*>(data), size);
  const Outcome whole = read(bytes, size + 1);
  TRUSS_CHECK(whole == read(bytes, 1));
  TRUSS_CHECK(whole == read(bytes, 7));
  for (const std::string& chunk : whole.chunks) check_head(chunk);
  check_head(bytes);
  // Repeat with valid checksums, which random input almost never has.
  std::string framed(kChunkPrefixBytes, '\0');
  write_chunk_prefix(bytes.substr(0, 1000), framed.data());
  framed.append(bytes.substr(0, 1000));
  if (!bytes.empty()) TRUSS_CHECK(read(framed, 5).chunks.size() == 1);
  return 0;
}
