#include "truss/schema/readable.h"

#include <optional>

#include "truss/common/text.h"
#include "truss/schema/revision.h"

namespace truss::schema {
namespace {

/// Returns the character for an escape sequence such as `\n`, given the letter after the backslash.
char plain_escape(char c) {
  constexpr std::string_view kNames = "abfnrtv";
  constexpr std::string_view kMeant = "\a\b\f\n\r\t\v";
  const std::size_t at = kNames.find(c);
  return at == std::string_view::npos ? c : kMeant[at];
}

/// Reverses quoted() for the string that starts at `at`, and moves `at` past the closing quote.
std::optional<std::string> unquote(const std::string& text, std::size_t& at) {
  std::string out;
  while (++at < text.size() && text[at] != '"') {
    if (text[at] != '\\') {
      out += text[at];
      continue;
    }
    if (++at == text.size()) return std::nullopt;
    const std::size_t digits = text[at] == 'x' ? 2 : text[at] == 'u' ? 4 : text[at] == 'U' ? 8 : 0;
    if (digits == 0) {
      out += plain_escape(text[at]);
      continue;
    }
    unsigned code = 0;
    for (std::size_t i = 0; i < digits && at + 1 < text.size(); ++i)
      code = code * 16 + static_cast<unsigned>(std::max(hex_digit_value(text[++at]), 0));
    if (digits == 2) {
      out += static_cast<char>(code);
    } else {
      append_utf8(out, code);
    }
  }
  if (at == text.size()) return std::nullopt;
  ++at;
  return out;
}

}  // namespace

std::string with_revisions(const std::string& message) {
  std::string out;
  for (std::size_t at = 0; at < message.size();) {
    const std::size_t begin = at;
    if (message[at] != '"') {
      out += message[at++];
      continue;
    }
    const auto key = unquote(message, at);
    const auto revision =
        key ? decode_revision(*key) : Result<DecodedRevision>(fail(Code::kUnknown, ""));
    if (revision) {
      out += std::to_string(revision->revision.main) + "_" +
             std::to_string(revision->revision.sub) + (revision->tombstone ? "t" : "");
    } else {
      out += message.substr(begin, at - begin);
    }
  }
  return out;
}

}  // namespace truss::schema
