// A state machine that validates one JSON value byte by byte, with Go's error texts. `next_` says
// what the next byte should be. The states are ordered: between tokens (up to kCommaOrClose), in a
// string (up to kHexDigit), in a literal (kLetter), in a number, and last kEnd and kInvalid. kPoint
// follows a leading 0. `closers_` is the stack of the brackets that must still be closed.

#include "codec/json_scanner.h"

#include "codec/json_text.h"
#include "truss/common/format.h"
#include "truss/common/text.h"

namespace truss::api {

namespace {

/// Go's JSON errors treat each byte as a rune, so bytes above 0x7f show as Latin-1 letters.
std::string quote_char(char c) {
  if (c == '\'') return R"('\'')";
  const auto byte = static_cast<unsigned char>(c);
  std::string out = "'";
  if (c == '"' || (byte >= 0xa1 && byte != 0xad)) {
    append_utf8(out, byte);
  } else if (byte >= 0x80) {
    out += "\\u" + hex_text(byte, 4);
  } else {
    append_printable(out, {&c, 1});
  }
  return out + "'";
}

}  // namespace

/// Scans the new bytes of `input`. Returns true once the value has ended or is invalid.
bool JsonScanner::settled(ByteView input) {
  while (next_ < Next::kEnd && scanned_ < input.size()) {
    const char c = input[scanned_++];
    // Fast path: most bytes are ordinary characters of a string, which do not change the state.
    const bool is_plain_text = next_ == Next::kText && c > '"' && c != '\\';
    if (!is_plain_text) next_ = after(c);
  }
  return next_ >= Next::kEnd;
}

bool JsonScanner::complete(bool final) const {
  using enum Next;
  const bool after_digit =
      next_ == kDigit || next_ == kPoint || next_ == kDecimal || next_ == kExponentDigit;
  return next_ == kEnd || (final && after_digit && closers_.empty());
}

JsonScanner::Next JsonScanner::invalid(char c, std::string_view where) {
  error_ = "invalid character " + quote_char(c) + " " + std::string(where);
  return Next::kInvalid;
}

JsonScanner::Next JsonScanner::after(char c) {
  if (next_ <= Next::kCommaOrClose) return between_tokens(c, next_);
  if (next_ <= Next::kHexDigit) return in_string(c);
  if (next_ != Next::kLetter) return in_number(c);
  if (c != letters_.front())
    return invalid(c, std::string("in literal ") + literal_ + " (expecting " +
                          quote_char(letters_.front()) + ")");
  letters_.remove_prefix(1);
  return letters_.empty() ? end_value() : Next::kLetter;
}

JsonScanner::Next JsonScanner::between_tokens(char c, Next expected) {
  using enum Next;
  if (c == ' ' || c == '\t' || c == '\r' || c == '\n') return expected;
  const bool may_close =
      expected == kValueOrClose || expected == kKeyOrClose || expected == kCommaOrClose;
  if (may_close && c == closers_.back()) {
    closers_.pop_back();
    return end_value();
  }
  in_key_ = expected == kKey || expected == kKeyOrClose;
  if (in_key_) return c == '"' ? kText : invalid(c, "looking for beginning of object key string");
  if (expected == kColon) return c == ':' ? kValue : invalid(c, "after object key");
  if (expected != kCommaOrClose) return begin_value(c);
  if (c != ',')
    return invalid(c,
                   closers_.back() == '}' ? "after object key:value pair" : "after array element");
  return closers_.back() == '}' ? kKey : kValue;
}

JsonScanner::Next JsonScanner::begin_value(char c) {
  using enum Next;
  if (c == '{' || c == '[') {
    if (closers_.size() == std::size_t{kMaxJsonDepth}) {
      error_ = "exceeded max depth";
      return kInvalid;
    }
    closers_ += c == '{' ? '}' : ']';
    return c == '{' ? kKeyOrClose : kValueOrClose;
  }
  if (c == '"') return kText;
  if (c == '-') return kFirstDigit;
  if (c >= '0' && c <= '9') return c == '0' ? kPoint : kDigit;
  for (const char* const word : {"true", "false", "null"}) {
    if (c != word[0]) continue;
    literal_ = word;
    letters_ = word + 1;
    return kLetter;
  }
  return invalid(c, "looking for beginning of value");
}

JsonScanner::Next JsonScanner::in_string(char c) {
  using enum Next;
  if (next_ == kText) {
    if (c == '"') return in_key_ ? kColon : end_value();
    if (c == '\\') return kEscape;
    return static_cast<unsigned char>(c) < 0x20 ? invalid(c, "in string literal") : kText;
  }
  if (next_ == kHexDigit) {
    if (hex_digit_value(c) < 0) return invalid(c, "in \\u hexadecimal character escape");
    return --hex_digits_ == 0 ? kText : kHexDigit;
  }
  hex_digits_ = 4;
  if (c == 'u') return kHexDigit;
  return std::string_view("\"\\/bfnrt").find(c) == std::string_view::npos
             ? invalid(c, "in string escape code")
             : kText;
}

JsonScanner::Next JsonScanner::in_number(char c) {
  using enum Next;
  const bool digit = c >= '0' && c <= '9';
  if (next_ == kFirstDigit) return digit ? begin_value(c) : invalid(c, "in numeric literal");
  if (next_ == kFirstDecimal)
    return digit ? kDecimal : invalid(c, "after decimal point in numeric literal");
  if (next_ == kExponentSign && (c == '+' || c == '-')) return kFirstExponentDigit;
  if (next_ == kExponentSign || next_ == kFirstExponentDigit)
    return digit ? kExponentDigit : invalid(c, "in exponent of numeric literal");
  if (digit && next_ != kPoint) return next_;
  if (c == '.' && (next_ == kDigit || next_ == kPoint)) return kFirstDecimal;
  if ((c == 'e' || c == 'E') && next_ != kExponentDigit) return kExponentSign;
  // The number ended before this byte.
  if (!closers_.empty()) return between_tokens(c, kCommaOrClose);
  --scanned_;
  return kEnd;
}

}  // namespace truss::api
