#include "codec/json_scanner.h"

#include "codec/json_text.h"
#include "truss/common/text.h"

namespace truss::api {

bool JsonScanner::settled(ByteView input) {
  while (next_ != Next::kNothing && scanned_ < input.size()) next_ = after(input[scanned_++]);
  return next_ == Next::kNothing;
}

JsonScanner::Next JsonScanner::after(char c) {
  if (next_ <= Next::kCommaOrClose) return between_tokens(c, next_);
  if (next_ <= Next::kHexDigit) return in_string(c);
  if (next_ != Next::kLetter) return in_number(c);
  if (c != letters_.front()) return Next::kNothing;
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
  if (in_key_) return c == '"' ? kText : kNothing;
  if (expected == kColon) return c == ':' ? kValue : kNothing;
  if (expected != kCommaOrClose) return begin_value(c);
  if (c != ',') return kNothing;
  return closers_.back() == '}' ? kKey : kValue;
}

JsonScanner::Next JsonScanner::begin_value(char c) {
  using enum Next;
  if (c == '{' || c == '[') {
    if (closers_.size() == std::size_t{kMaxJsonDepth}) return kNothing;
    closers_ += c == '{' ? '}' : ']';
    return c == '{' ? kKeyOrClose : kValueOrClose;
  }
  if (c == '"') return kText;
  if (c == '-') return kFirstDigit;
  if (c >= '0' && c <= '9') return c == '0' ? kPoint : kDigit;
  for (const char* const word : {"true", "false", "null"}) {
    if (c != word[0]) continue;
    letters_ = word + 1;
    return kLetter;
  }
  return kNothing;
}

JsonScanner::Next JsonScanner::in_string(char c) {
  using enum Next;
  if (next_ == kText) {
    if (c == '"') return in_key_ ? kColon : end_value();
    if (c == '\\') return kEscape;
    return static_cast<unsigned char>(c) < 0x20 ? kNothing : kText;
  }
  if (next_ == kHexDigit) {
    if (hex_digit_value(c) < 0) return kNothing;
    return --hex_digits_ == 0 ? kText : kHexDigit;
  }
  hex_digits_ = 4;
  if (c == 'u') return kHexDigit;
  return std::string_view("\"\\/bfnrt").find(c) == std::string_view::npos ? kNothing : kText;
}

JsonScanner::Next JsonScanner::in_number(char c) {
  using enum Next;
  const bool digit = c >= '0' && c <= '9';
  if (next_ == kFirstDigit) return digit ? begin_value(c) : kNothing;
  if (next_ == kFirstDecimal) return digit ? kDecimal : kNothing;
  if (next_ == kExponentSign && (c == '+' || c == '-')) return kFirstExponentDigit;
  if (next_ == kExponentSign || next_ == kFirstExponentDigit)
    return digit ? kExponentDigit : kNothing;
  if (digit && next_ != kPoint) return next_;
  if (c == '.' && (next_ == kDigit || next_ == kPoint)) return kFirstDecimal;
  if ((c == 'e' || c == 'E') && next_ != kExponentDigit) return kExponentSign;
  // The number ended before this byte.
  return closers_.empty() ? kNothing : between_tokens(c, kCommaOrClose);
}

}  // namespace truss::api
