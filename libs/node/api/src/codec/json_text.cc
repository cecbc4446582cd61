#include "codec/json_text.h"

#include <algorithm>

#include "codec/json_scanner.h"

namespace truss::api {
namespace {

/// Builds the value of a text that JsonScanner has accepted, so it checks no syntax.
class ValueBuilder {
 public:
  ValueBuilder(ByteView input, std::uint64_t max_txn_ops) : in_(input), max_txn_ops_(max_txn_ops) {}

  void value(JsonValue& out, std::uint64_t max_items = UINT64_MAX) {
    using enum JsonValue::Kind;
    const char c = next_token();
    const std::size_t start = at_;
    if (c == '{') {
      out.kind = kObject;
      object(out);
    } else if (c == '[') {
      out.kind = kArray;
      array(out, max_items);
    } else if (c == '"') {
      out.kind = kString;
      string(out.text);
    } else {
      out.kind = c == 'n' ? kNull : c == 't' || c == 'f' ? kBool : kNumber;
      out.boolean = c == 't';
      at_ = std::min(in_.find_first_of(" \t\r\n,]}", at_), in_.size());
    }
    out.raw = in_.substr(start, at_ - start);
  }

 private:
  char next_token() {
    at_ = in_.find_first_not_of(" \t\r\n,:", at_);
    return in_[at_];
  }

  void object(JsonValue& out) {
    for (++at_; next_token() != '}';) {
      auto& [name, member] = out.members.emplace_back();
      string(name);
      const bool lists_ops = name == "compare" || name == "success" || name == "failure";
      value(member, lists_ops ? max_txn_ops_ : UINT64_MAX);
    }
    ++at_;
  }

  void array(JsonValue& out, std::uint64_t max_items) {
    for (++at_; next_token() != ']';) {
      JsonValue dropped;
      value(out.items.size() > max_items ? dropped : out.items.emplace_back());
    }
    ++at_;
  }

  void string(std::string& out) {
    for (++at_; in_[at_] != '"';) {
      if (in_[at_] == '\\') {
        append_utf8(out, escape());
      } else if (static_cast<unsigned char>(in_[at_]) < 0x80) {
        out += in_[at_++];
      } else {
        const std::size_t length = utf8_length(in_.substr(at_));
        out += length == 0 ? "\xef\xbf\xbd" : in_.substr(at_, length);
        at_ += std::max<std::size_t>(length, 1);
      }
    }
    ++at_;
  }

  /// Returns the code of the `\u` escape at the current position, or 0 if there is none.
  unsigned peek_code() const {
    if (in_.substr(at_, 2) != "\\u") return 0;
    unsigned code = 0;
    for (const char c : in_.substr(at_ + 2, 4))
      code = code * 16 + static_cast<unsigned>(hex_digit_value(c));
    return code;
  }

  /// Consumes an escape or a surrogate pair. A lone surrogate becomes U+FFFD.
  unsigned escape() {
    if (const std::size_t i = ByteView("\"\\/bfnrt").find(in_[at_ + 1]); i != ByteView::npos) {
      at_ += 2;
      return static_cast<unsigned char>("\"\\/\b\f\n\r\t"[i]);
    }
    const unsigned high = peek_code();
    at_ += 6;
    if (high < 0xd800 || high >= 0xe000) return high;
    const unsigned low = peek_code();
    if (high >= 0xdc00 || low < 0xdc00 || low >= 0xe000) return 0xfffd;
    at_ += 6;
    return 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
  }

  ByteView in_;
  std::uint64_t max_txn_ops_;
  std::size_t at_ = 0;
};

}  // namespace

JsonStep read_json(ByteView input, bool final, std::uint64_t max_txn_ops) {
  JsonScanner scanner;
  JsonStep step;
  if (scanner.settled(input)) step.state = JsonStep::State::kBad;
  step.error = scanner.error();
  step.blank = scanner.blank();
  if (!scanner.complete(final)) return step;
  step.state = JsonStep::State::kValue;
  step.consumed = scanner.value_bytes();
  ValueBuilder(input.substr(0, step.consumed), max_txn_ops).value(step.value);
  return step;
}

}  // namespace truss::api
