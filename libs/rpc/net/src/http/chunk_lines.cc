#include "http/chunk_lines.h"

#include <algorithm>

#include "truss/common/text.h"

namespace truss::net {
namespace {

constexpr std::uint64_t kMostSizeLineBytes = 4096;
constexpr std::uint64_t kMostSizeDigits = 16;
constexpr std::uint64_t kFreeBytesPerChunk = 14;
constexpr std::uint64_t kMostExcessBytes = 16u << 10;

}  // namespace

std::size_t ChunkLines::take(ByteView bytes) {
  std::size_t taken = 0;
  while (taken < bytes.size() && at_ != At::kEnd) {
    if (at_ == At::kData) {
      const std::size_t count = std::min<std::uint64_t>(data_bytes_, bytes.size() - taken);
      taken += count;
      data_bytes_ -= count;
      if (data_bytes_ == 0) at_ = At::kDataEnd;
    } else if (take_byte(bytes[taken])) {
      ++taken;
    } else {
      at_ = At::kEnd;
    }
  }
  return taken;
}

bool ChunkLines::take_byte(char c) {
  if ((c == '\n') != (at_ == At::kLineFeed)) return false;
  switch (at_) {
    case At::kLineFeed:
      at_ = after_line_;
      line_bytes_ = 0;
      return true;
    case At::kDataEnd:
      end_line(At::kSize);
      return c == '\r';
    case At::kTrailer:
      if (c == '\r') end_line(line_bytes_ == 0 ? At::kEnd : At::kTrailer);
      ++line_bytes_;
      return true;
    default:
      return take_size_line(c);
  }
}

bool ChunkLines::take_size_line(char c) {
  if (c == '\r') return end_size_line();
  ++line_bytes_;
  const int digit = hex_digit_value(c);
  if (digit < 0) at_ = At::kExtension;
  if (at_ == At::kExtension) return line_bytes_ < kMostSizeLineBytes;
  data_bytes_ = data_bytes_ * 16 + static_cast<std::uint64_t>(digit);
  return line_bytes_ <= kMostSizeDigits;
}

bool ChunkLines::end_size_line() {
  const std::uint64_t justified = kFreeBytesPerChunk + 2 * std::min(data_bytes_, kMostExcessBytes);
  excess_bytes_ += line_bytes_;
  excess_bytes_ -= std::min(excess_bytes_, justified);
  end_line(data_bytes_ == 0 ? At::kTrailer : At::kData);
  return excess_bytes_ <= kMostExcessBytes;
}

void ChunkLines::end_line(At next) {
  at_ = At::kLineFeed;
  after_line_ = next;
}

}  // namespace truss::net
