#include "truss/common/visible_text.h"

#include <absl/strings/ascii.h>

#include <algorithm>

#include "truss/common/text.h"

namespace truss {
namespace {

bool is_visible_ascii(char c) { return c >= ' ' && c < '\x7f'; }

/// Quotes a word as `$'...'` with octal escapes, which mean the same in every locale. A shell that
/// lacks this form reads a wrong but harmless word, because the quotes inside are escaped too.
std::string octal_shell_word(std::string_view word) {
  std::string out = "$'";
  for (const char c : word) {
    const bool escaped = !is_visible_ascii(c) || c == '\'' || c == '\\';
    out += escaped ? '\\' : c;
    for (int shift = 6; escaped && shift >= 0; shift -= 3)
      out += static_cast<char>('0' + ((static_cast<unsigned char>(c) >> shift) & 7));
  }
  return out + "'";
}

/// Whether `character`, which is valid UTF-8, belongs to the Arabic script or to an Indic script.
bool is_spelled_with_joiners(std::string_view character) {
  return (character >= "\u0620" && character <= "\u06ff") ||
         (character >= "\u0900" && character <= "\u0dff");
}

/// Whether `rest` begins with a zero-width joiner or non-joiner that is part of a word's spelling.
bool is_joiner_in_word(std::string_view previous, std::string_view rest) {
  if (!rest.starts_with("\u200c") && !rest.starts_with("\u200d")) return false;
  rest.remove_prefix(utf8_length(rest));
  return !rest.empty() && is_spelled_with_joiners(previous) &&
         is_spelled_with_joiners(rest.substr(0, utf8_length(rest)));
}

}  // namespace

std::string visible_text(std::string_view text) {
  std::string out;
  std::string_view previous;  // the last character that was not visible ASCII; empty if invalid
  while (true) {
    const std::string_view plain(text.begin(), std::ranges::find_if_not(text, is_visible_ascii));
    out += plain;
    text.remove_prefix(plain.size());
    if (text.empty()) return out;
    // XML forbids U+FFFE and U+FFFF, so they are escaped like invalid bytes.
    const bool forbidden = text.starts_with("\xef\xbf\xbe") || text.starts_with("\xef\xbf\xbf");
    const std::size_t length = forbidden ? 1 : std::max<std::size_t>(utf8_length(text), 1);
    const std::string_view character = text.substr(0, length);
    if (plain.empty() && is_joiner_in_word(previous, text)) {
      out += character;
    } else {
      append_printable(out, character);
    }
    previous = length > 1 ? character : std::string_view();
    text.remove_prefix(length);
  }
}

std::string shell_word(std::string_view word) {
  const auto plain = [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view("-_./=:,+@%").find(c) != std::string_view::npos;
  };
  if (!word.empty() && std::ranges::all_of(word, plain)) return std::string(word);
  if (visible_text(word) != word) return octal_shell_word(word);
  std::string out = "'";
  for (const char c : word) out += c == '\'' ? std::string("'\\''") : std::string(1, c);
  return out + "'";
}

}  // namespace truss
