#include "html.h"

#include <cstdio>

#include "truss/common/text.h"

namespace truss::ui {
namespace {

void append_escaped(std::string& out, std::string_view character) {
  switch (character.front()) {
    case '&':
      out += "&amp;";
      return;
    case '<':
      out += "&lt;";
      return;
    case '>':
      out += "&gt;";
      return;
    case '"':
      out += "&#34;";
      return;
    case '\'':
      out += "&#39;";
      return;
    default:
      out += character;
  }
}

bool is_control(std::string_view character) {
  const auto first = static_cast<unsigned char>(character.front());
  const bool c1 =
      character.size() == 2 && first == 0xC2 && static_cast<unsigned char>(character[1]) < 0xA0;
  return first < 0x20 || first == 0x7F || c1;
}

/// Whether the character is invisible or changes the text direction: U+200B to U+200F, U+2028 to
/// U+202E, U+2060 to U+206F, or U+FEFF.
bool is_invisible(std::string_view character) {
  if (character.size() != 3) return false;
  const auto last = static_cast<unsigned char>(character[2]);
  if (character.starts_with("\xE2\x80")) {
    return (last >= 0x8B && last <= 0x8F) || (last >= 0xA8 && last <= 0xAE);
  }
  return (character.starts_with("\xE2\x81") && last >= 0xA0 && last <= 0xAF) ||
         character == "\xEF\xBB\xBF";
}

}  // namespace

Html& Html::text(std::string_view bytes, std::size_t most) {
  out_ += "<bdi>";
  for (std::size_t shown = 0; !bytes.empty(); ++shown) {
    if (shown == most) {
      out_ += "…";
      break;
    }
    const std::size_t length = utf8_length(bytes);
    const std::string_view character = bytes.substr(0, length == 0 ? 1 : length);
    if (length == 0 || is_control(character) || is_invisible(character)) {
      for (const char c : character) {
        char escape[5];
        std::snprintf(escape, sizeof escape, "\\x%02x", static_cast<unsigned char>(c));
        out_ += escape;
      }
    } else {
      append_escaped(out_, character);
    }
    bytes.remove_prefix(character.size());
  }
  out_ += "</bdi>";
  return *this;
}

Html& Html::link(std::string_view url, const Html& label) {
  constexpr std::string_view kHarmless =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:/[]";
  const bool web = url.starts_with("http://") || url.starts_with("https://");
  if (!web || url.find_first_not_of(kHarmless) != std::string_view::npos) return *this << label;
  out_.append("<a href=\"").append(url).append("\">");
  return *this << label << "</a>";
}

Html& Html::number(std::uint64_t value) {
  out_ += std::to_string(value);
  return *this;
}

Html& Html::number(double value) {
  char text[32];
  std::snprintf(text, sizeof text, "%.2f", value);
  out_ += text;
  return *this;
}

}  // namespace truss::ui
