#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "truss/common/bytes.h"

namespace truss::api {

/// The gateway's JSON grammar. Scans one JSON value that arrives in chunks, reading each byte once.
/// It reports when to call read_json(): at the end of the value, or at its first invalid byte.
///
/// Thread: not thread-safe.
class JsonScanner {
 public:
  /// Returns whether read_json(input, false) would find a value or an error.
  /// \param input  all bytes received since the start of the value, including those of earlier
  /// calls
  bool settled(ByteView input);
  /// Returns whether the bytes so far hold a valid value. With `final`, a number may end there.
  bool complete(bool final) const;
  std::size_t value_bytes() const { return scanned_; }
  bool blank() const { return next_ == Next::kValue && closers_.empty(); }
  /// Returns Go's error text for the first invalid byte, or an empty string.
  const std::string& error() const { return error_; }

 private:
  /// What the next byte should be. The order matters, because after() compares the states: first
  /// those between tokens, then those in a string, a literal and a number, and last the final ones.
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
    kLetter,  ///< the next letter of `true`, `false` or `null`
    kFirstDigit,
    kDigit,
    kPoint,  ///< after a leading 0, which no further digit may follow
    kFirstDecimal,
    kDecimal,
    kExponentSign,
    kFirstExponentDigit,
    kExponentDigit,
    kEnd,
    kInvalid,
  };

  Next after(char c);
  Next between_tokens(char c, Next expected);
  Next begin_value(char c);
  Next end_value() const { return closers_.empty() ? Next::kEnd : Next::kCommaOrClose; }
  Next in_string(char c);
  Next in_number(char c);
  Next invalid(char c, std::string_view where);

  std::size_t scanned_ = 0;
  Next next_ = Next::kValue;
  std::string closers_;       ///< `}` or `]` for each open object or array
  std::string_view letters_;  ///< the rest of `true`, `false` or `null`
  int hex_digits_ = 0;        ///< digits left in a `\u` escape
  bool in_key_ = false;       ///< the current string is an object key
  const char* literal_ = "";  ///< the whole current literal, for error messages
  std::string error_;
};

}  // namespace truss::api
