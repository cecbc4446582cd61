#pragma once

#include <cstddef>
#include <cstdint>

#include "truss/common/bytes.h"

namespace truss::net {

/// Checks the lines around the data of a chunked body, where http_parser takes too much. Each must
/// end in CR LF, or a proxy in front could see other requests in the same bytes than we do; and
/// they may not outweigh the data by far. The limits are Go's.
///
/// Its first byte is the LF that ends the message's header. Thread: one.
class ChunkLines {
 public:
  /// Returns how many of the next `bytes` are right and belong to the body. Once that is not all of
  /// them, no more are taken.
  std::size_t take(ByteView bytes);

 private:
  enum class At : std::uint8_t { kSize, kExtension, kData, kDataEnd, kTrailer, kLineFeed, kEnd };

  bool take_byte(char c);
  bool take_size_line(char c);
  bool end_size_line();
  void end_line(At next);

  At at_ = At::kLineFeed;
  At after_line_ = At::kSize;
  std::uint64_t data_bytes_ = 0;  ///< of this chunk, still to come
  std::uint64_t line_bytes_ = 0;
  std::uint64_t excess_bytes_ = 0;  ///< of size lines, beyond what their data justify
};

}  // namespace truss::net
