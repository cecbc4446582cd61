#include "truss/net/gzip.h"

#include <isa-l/igzip_lib.h>

#include <algorithm>
#include <memory>

#include "truss/common/gzip_encoder.h"

namespace truss::net {
namespace {

constexpr std::size_t kChunkBytes = 64u << 10;

/// ISA-L takes a non-const pointer to its input, but never writes through it.
std::uint8_t* input(ByteView bytes) {
  return reinterpret_cast<std::uint8_t*>(const_cast<char*>(bytes.data()));  // NOLINT: C interface
}

/// Extends `out` by `size` bytes and returns a pointer to the new bytes.
std::uint8_t* grow(std::string& out, std::size_t size) {
  out.resize(out.size() + size);
  return reinterpret_cast<std::uint8_t*>(out.data() + out.size() - size);
}

/// Decompresses one gzip member from the input of `state`.
Result<> inflate_member(inflate_state& state, std::string& out, std::size_t limit_bytes) {
  while (state.block_state != ISAL_BLOCK_FINISH) {
    // One byte beyond the limit is allowed here, to tell a full output from an oversized one.
    const std::size_t chunk = std::min(kChunkBytes, limit_bytes + 1 - out.size());
    if (chunk == 0)
      return fail(Code::kResourceExhausted, "the decompressed data exceeds the size limit");
    state.next_out = grow(out, chunk);
    state.avail_out = static_cast<std::uint32_t>(chunk);
    if (isal_inflate(&state) < 0) return fail(Code::kInvalidArgument, "gzip: invalid data");
    out.erase(out.size() - state.avail_out);
    const bool starved = state.avail_in == 0 && state.avail_out > 0;
    if (starved && state.block_state != ISAL_BLOCK_FINISH) {
      return fail(Code::kInvalidArgument, "unexpected EOF");
    }
  }
  return {};
}

}  // namespace

std::string gzip(ByteView bytes) { return GzipEncoder().add(bytes, /*last=*/true); }

Result<std::string> gunzip(ByteView bytes, std::size_t limit_bytes) {
  const auto state = std::make_unique<inflate_state>();
  std::string out;
  do {
    isal_inflate_init(state.get());
    state->crc_flag = ISAL_GZIP;
    state->next_in = input(bytes);
    state->avail_in = static_cast<std::uint32_t>(bytes.size());
    TRUSS_TRY(inflate_member(*state, out, limit_bytes));
    // ISA-L reads a few bytes ahead, and those bytes belong to the next gzip member.
    const std::size_t ahead = static_cast<std::size_t>(std::max(state->read_in_length, 0)) / 8;
    bytes = bytes.substr(bytes.size() - state->avail_in - ahead);
  } while (!bytes.empty());
  if (out.size() > limit_bytes)
    return fail(Code::kResourceExhausted, "the decompressed data exceeds the size limit");
  return out;
}

}  // namespace truss::net
