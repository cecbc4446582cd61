#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "truss/common/bytes.h"

namespace truss::api {

/// Follows one JSON value that comes in pieces, looking at each byte once, and tells when
/// read_json() is worth calling: at the value's end, or at its first wrong byte.
///
/// Thread: one.
class JsonScanner {
 public:
  /// \param input  all that has come, from the value's start: what the last call got, and more
  /// Returns: whether read_json(input, false) would find a value or an error.
  bool settled(ByteView input);

 private:
  /// What the next byte should be.
  enum class Next : std::uint8_t {
    kValue,
    kValueOrClose,
    kKey,
    kKeyOrClose,
    kColon,
    kCommaOrClose,  // these may follow space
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
  std::string closers_;       ///< `}` or `]` for each that is open
  std::string_view letters_;  ///< the rest of `true`, `false` or `null`
  int hex_digits_ = 0;        ///< still to come
  bool in_key_ = false;
};

}  // namespace truss::api
