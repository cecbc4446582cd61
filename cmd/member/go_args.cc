#include "go_args.h"

#include <cctype>
#include <limits>

#include "truss/common/byte_size.h"
#include "truss/common/bytes.h"
#include "truss/common/go_bool.h"
#include "truss/common/go_duration.h"
#include "truss/common/text.h"

namespace truss::member {
namespace {

Unexpected bad(std::string text) { return fail(Code::kInvalidArgument, std::move(text)); }
Unexpected syntax() { return bad("parse error"); }
Unexpected out_of_range() { return fail(Code::kOutOfRange, "value out of range"); }

// Takes the base prefix off; underscores are allowed only after one.
unsigned take_base(std::string_view& text, bool& underscores) {
  underscores = true;
  if (text.size() > 1 && text[0] == '0') {
    const char mark = static_cast<char>(text[1] | 0x20);
    const unsigned base = mark == 'x' ? 16 : mark == 'b' ? 2 : mark == 'o' ? 8 : 0;
    text.remove_prefix(base ? 2 : 1);
    return base ? base : 8;
  }
  underscores = false;
  return 10;
}

/// Returns `integer` if it is valid, and otherwise parses `text` as a size with a unit.
template <class Integer>
Result<Integer> or_size(Result<Integer> integer, std::string_view text) {
  if (integer) return integer;
  const bool has_unit = !text.empty() && std::isalpha(static_cast<unsigned char>(text.back())) != 0;
  const auto bytes = parse_byte_size(text);
  if (!has_unit || !bytes) {
    return bad(integer.error().message + " (examples: 1048576, 2Gi, 8GB)");
  }
  if (*bytes > std::numeric_limits<std::int64_t>::max()) return out_of_range();
  return static_cast<Integer>(*bytes);
}

}  // namespace

Result<GoArgs> read_go_args(const std::vector<std::string>& words,
                            const std::function<FlagKind(std::string_view)>& kind_of) {
  GoArgs out;
  for (std::size_t i = 0; i < words.size(); ++i) {
    std::string_view word = words[i];
    if (word.size() < 2 || word[0] != '-') {
      out.rest.assign(words.begin() + static_cast<std::ptrdiff_t>(i), words.end());
      return out;
    }
    word.remove_prefix(word[1] == '-' ? 2 : 1);
    if (word.empty()) {
      out.rest.assign(words.begin() + static_cast<std::ptrdiff_t>(i) + 1, words.end());
      return out;
    }
    if (word[0] == '-' || word[0] == '=') return bad("bad flag syntax: " + words[i]);
    const auto equals = word.find('=');
    std::string name(word.substr(0, equals));
    const FlagKind kind = kind_of(name);
    if (kind == FlagKind::kUnknown) {
      out.help_all = name == "help-all";
      if (name == "help" || name == "h" || out.help_all) return out.help = true, out;
      return bad("flag provided but not defined: -" + name);
    }
    std::string value = "true";
    if (equals != std::string_view::npos) {
      value = word.substr(equals + 1);
    } else if (kind == FlagKind::kValue) {
      if (i + 1 == words.size()) return bad("flag needs an argument: -" + name);
      value = words[++i];
    }
    out.flags.emplace_back(std::move(name), std::move(value));
  }
  return out;
}

Result<bool> parse_go_bool(std::string_view text) {
  if (const auto value = truss::parse_go_bool(text)) return *value;
  return syntax();
}

Result<std::uint64_t> parse_go_uint(std::string_view text) {
  if (text.empty()) return syntax();
  if (text == "0") return 0;
  bool underscores = false;
  const unsigned base = take_base(text, underscores);
  if (text.empty()) return syntax();
  std::uint64_t value = 0;
  for (const char c : text) {
    if (c == '_' && underscores) continue;
    const auto digit = static_cast<unsigned>(hex_digit_value(c));  // -1 exceeds every base
    if (digit >= base) return syntax();
    if (value > (std::numeric_limits<std::uint64_t>::max() - digit) / base) {
      return out_of_range();
    }
    value = value * base + digit;
  }
  return value;
}

Result<std::int64_t> parse_go_int(std::string_view text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.remove_prefix(1);
  TRUSS_ASSIGN(const std::uint64_t value, parse_go_uint(text));
  const auto most = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
  if (value > most + (negative ? 1 : 0)) return out_of_range();
  return negative ? static_cast<std::int64_t>(~value + 1) : static_cast<std::int64_t>(value);
}

Result<std::int64_t> parse_int_or_size(std::string_view text) {
  return or_size(parse_go_int(text), text);
}

Result<std::uint64_t> parse_uint_or_size(std::string_view text) {
  return or_size(parse_go_uint(text), text);
}

Result<std::int64_t> parse_go_duration(std::string_view text) {
  const auto parsed = truss::parse_go_duration(text);
  if (!parsed) return syntax();
  return parsed->count();
}

}  // namespace truss::member
