#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "truss/common/bytes.h"

namespace truss::api {

/// Scans one JSON value that arrives in chunks, reading each byte once. It reports when to call
/// read_json(): at the end of the value, or at its first invalid byte.
///
/// Thread: not thread-safe.
class JsonScanner {
 public:
  /// Returns whether read_json(input, false) would find a value or an error.
  /// \param input  all bytes received since the start of the value, including those of earlier
  /// calls
  bool settled(ByteView input);

 private:
  /// What the next byte should be.
  enum class Next : std::uint8_t {
    kValue,
    kValueOrClose,
    kKey,
    kKeyOrClose,
    kColon,
    kCommaOrClose,  // whitespace may precede this state and those above
    kText,
    kEscape,
    kHexDigit,
    kLetter,
    kFirstDigit,
    kDigit,
    kPoint,
    kFirstDecimal,
    kDecimal,
    kExponentSign,
    kFirstExponentDigit,
    kExponentDigit,
    kNothing,
  };

  Next after(char c);
  Next between_tokens(char c, Next expected);
  Next begin_value(char c);
  Next end_value() const { return closers_.empty() ? Next::kNothing : Next::kCommaOrClose; }
  Next in_string(char c);
  Next in_number(char c);

  std::size_t scanned_ = 0;
  Next next_ = Next::kValue;
  std::string closers_;       ///< `}` or `]` for each open object or array
  std::string_view letters_;  ///< the rest of `true`, `false` or `null`
  int hex_digits_ = 0;        ///< digits left in a `\u` escape
  bool in_key_ = false;
};

}  // namespace truss::api
