#include "truss/common/unescape.h"

#include "truss/common/parse_number.h"
#include "truss/common/text.h"

namespace truss {
namespace {

/// Appends the meaning of the escape at the start of `text`, which follows a backslash. Returns the
/// escape's length, or 0 if it is invalid.
std::size_t append_unescaped(std::string& out, std::string_view text) {
  constexpr std::string_view kLetters = "abfnrtv\\\"";
  constexpr std::string_view kMeanings = "\a\b\f\n\r\t\v\\\"";
  constexpr unsigned kLastCodePoint = 0x10FFFF;
  if (text.empty()) return 0;
  if (const std::size_t at = kLetters.find(text[0]); at != std::string_view::npos) {
    out += kMeanings[at];
    return 1;
  }
  const std::size_t digits = text[0] == 'x' ? 2 : text[0] == 'u' ? 4 : text[0] == 'U' ? 8 : 0;
  const auto code = parse_number<unsigned>(text.substr(1, digits), 16);
  if (!code || text.size() <= digits || *code > kLastCodePoint) return 0;
  if (text[0] == 'x') {
    out += static_cast<char>(*code);
  } else {
    append_utf8(out, *code);
  }
  return 1 + digits;
}

}  // namespace

Result<std::string> unescape(std::string_view text) {
  std::string out;
  for (std::size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '\\') {
      out += text[at];
    } else if (const std::size_t length = append_unescaped(out, text.substr(at + 1))) {
      at += length;
    } else {
      return fail(Code::kInvalidArgument,
                  "invalid escape sequence at character " + std::to_string(at + 1));
    }
  }
  return out;
}

}  // namespace truss
