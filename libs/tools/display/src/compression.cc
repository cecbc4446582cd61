#include "compression.h"

#include <google/protobuf/io/coded_stream.h>
#include <isa-l/igzip_lib.h>

#include <memory>

#include "node.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"

namespace truss::display {
namespace {

// Format: the magic, one byte for the algorithm, a CRC-32C of all other bytes, and the body.
constexpr ByteView kFrameMagic{"\0k8s", 4};
constexpr std::size_t kChecksumOffset = 5;
constexpr std::size_t kBodyOffset = 9;
constexpr char kStoredFrame = 0;
constexpr char kDeflatedFrame = 1;

/// Format: the length of the object as a varint, and a raw DEFLATE stream.
std::optional<std::string> inflate_body(ByteView body) {
  constexpr std::uint64_t kBestDeflateRatio = 1032;  // DEFLATE cannot compress more than this.
  const auto* bytes = reinterpret_cast<const std::uint8_t*>(body.data());
  google::protobuf::io::CodedInputStream in(bytes, static_cast<int>(body.size()));
  std::uint64_t size = 0;
  if (!in.ReadVarint64(&size) || size > kMaxValueBytes || size > kBestDeflateRatio * body.size())
    return std::nullopt;
  std::string out(size + 1, '\0');  // The extra byte reveals a stream that is too long.
  const auto state = std::make_unique<inflate_state>();
  isal_inflate_init(state.get());
  // ISA-L takes a non-const pointer to its input, but never writes through it.
  state->next_in = const_cast<std::uint8_t*>(bytes) + in.CurrentPosition();
  state->avail_in =
      static_cast<std::uint32_t>(static_cast<int>(body.size()) - in.CurrentPosition());
  state->next_out = reinterpret_cast<std::uint8_t*>(out.data());
  state->avail_out = static_cast<std::uint32_t>(out.size());
  if (isal_inflate(state.get()) != ISAL_DECOMP_OK || state->block_state != ISAL_BLOCK_FINISH ||
      state->avail_out != 1)
    return std::nullopt;
  out.pop_back();
  return out;
}

}  // namespace

bool is_framed(ByteView value) { return value.starts_with(kFrameMagic); }

std::optional<std::string> unframe(ByteView value) {
  if (!is_framed(value) || value.size() < kBodyOffset || value.size() > kMaxValueBytes)
    return std::nullopt;
  const ByteView body = value.substr(kBodyOffset);
  if (load_le<std::uint32_t>(value.data() + kChecksumOffset) !=
      crc32c(body, crc32c(value.substr(0, kChecksumOffset))))
    return std::nullopt;
  const char algorithm = value[kFrameMagic.size()];
  if (algorithm == kStoredFrame) return std::string(body);
  return algorithm == kDeflatedFrame ? inflate_body(body) : std::nullopt;
}

}  // namespace truss::display
