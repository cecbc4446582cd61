#pragma once

#include <cstddef>
#include <cstdint>

#include "truss/common/bytes.h"

namespace truss::net {

/// Validates the framing lines of a chunked body, for which http_parser is too lenient. Each line
/// must end in CR LF. Otherwise, a proxy in front of the server could split the same bytes into
/// different requests (request smuggling). The framing also must not be much larger than the data.
/// The limits are the same as Go's.
///
/// The input starts with the LF that ends the message header. Thread: not thread-safe.
class ChunkLines {
 public:
  /// Returns how many leading bytes of `bytes` are valid and belong to the body. After a call
  /// returns less than the size of its input, all later calls return 0.
  std::size_t take(ByteView bytes);

 private:
  enum class At : std::uint8_t { kSize, kExtension, kData, kDataEnd, kTrailer, kLineFeed, kEnd };

  bool take_byte(char c);
  bool take_size_line(char c);
  bool end_size_line();
  void end_line(At next);

  At at_ = At::kLineFeed;
  At after_line_ = At::kSize;
  std::uint64_t data_bytes_ = 0;  ///< bytes remaining in the current chunk
  std::uint64_t line_bytes_ = 0;
  /// Bytes of chunk-size lines beyond the allowance for their data.
  std::uint64_t excess_bytes_ = 0;
};

}  // namespace truss::net
