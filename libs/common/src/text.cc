#include "truss/common/text.h"

#include <algorithm>
#include <array>
#include <utility>

#include "truss/common/escape_table.h"
#include "truss/common/json_writer.h"

namespace truss {
namespace {

constexpr char kHex[] = "0123456789abcdef";

// The letter that JSON and Go write behind a backslash for `c`; 0 if it takes none in both.
char short_escape(char c) {
  switch (c) {
    case '"':
    case '\\':
      return c;
    case '\n':
      return 'n';
    case '\r':
      return 'r';
    case '\t':
      return 't';
    default:
      return 0;
  }
}

// Those that only some write.
char rare_escape(char c) {
  switch (c) {
    case '\b':
      return 'b';
    case '\f':
      return 'f';
    default:
      return 0;
  }
}

char go_escape(char c) {
  if (c == '\a') return 'a';
  if (c == '\v') return 'v';
  return rare_escape(c);
}

void append_escape(std::string& out, char letter) {
  out += '\\';
  out += letter;
}

void append_unicode(std::string& out, unsigned code) {
  const bool wide = code > 0xFFFF;
  out += wide ? "\\U" : "\\u";
  for (int shift = wide ? 28 : 12; shift >= 0; shift -= 4) out += kHex[(code >> shift) & 15];
}

void append_byte(std::string& out, char c) {
  const auto byte = static_cast<unsigned char>(c);
  const char text[] = {'\\', 'x', kHex[byte >> 4], kHex[byte & 15]};
  out.append(text, sizeof text);
}

void append_json_ascii(std::string& out, char c, JsonStyle style) {
  const bool html = style == JsonStyle::kGo && (c == '<' || c == '>' || c == '&');
  char letter = short_escape(c);
  if (letter == 0 && style == JsonStyle::kProtobuf) letter = rare_escape(c);
  if (letter != 0) {
    append_escape(out, letter);
  } else if (static_cast<unsigned char>(c) < 0x20 || html ||
             (style == JsonStyle::kLog && c == 0x7f)) {
    append_unicode(out, static_cast<unsigned char>(c));
  } else {
    out += c;
  }
}

void append_quoted_ascii(std::string& out, char c) {
  char letter = short_escape(c);
  if (letter == 0) letter = go_escape(c);
  if (letter != 0) {
    append_escape(out, letter);
  } else if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) {
    append_byte(out, c);
  } else {
    out += c;
  }
}

/// Decodes a valid UTF-8 sequence of at least two bytes.
unsigned code_point(ByteView rune) {
  unsigned code = static_cast<unsigned char>(rune.front()) & (0xFFU >> (rune.size() + 1));
  for (const char c : rune.substr(1)) code = code << 6 | (static_cast<unsigned char>(c) & 0x3FU);
  return code;
}

/// Whether a non-ASCII character is a control character, is invisible, or changes the direction of
/// the text. Go's %q escapes all of these.
bool hidden_rune(unsigned code) {
  constexpr std::pair<unsigned, unsigned> kRanges[] = {
      {0x80, 0x9F},     {0xAD, 0xAD},     {0x61C, 0x61C},   {0x180E, 0x180E}, {0x200B, 0x200F},
      {0x2028, 0x202E}, {0x2060, 0x206F}, {0xFEFF, 0xFEFF}, {0xFFF9, 0xFFFB}, {0xE0000, 0xE007F}};
  return std::ranges::any_of(
      kRanges, [code](const auto& range) { return code >= range.first && code <= range.second; });
}

/// JSON writes a character beyond U+FFFF as a surrogate pair.
void append_json_unicode(std::string& out, unsigned code) {
  if (code <= 0xFFFF) return append_unicode(out, code);
  append_unicode(out, 0xD800 + ((code - 0x10000) >> 10));
  append_unicode(out, 0xDC00 + (code & 0x3FF));
}

bool is_escaped_in_json(unsigned code, JsonStyle style) {
  if (style == JsonStyle::kLog) return hidden_rune(code);
  return style == JsonStyle::kGo && (code == 0x2028 || code == 0x2029);
}

/// Returns the table of a form of quoting that `append_ascii` defines for ASCII.
template <class AppendAscii>
EscapeTable ascii_table(const AppendAscii& append_ascii) {
  return EscapeTable([&](std::string& out, char c) {
    if (static_cast<unsigned char>(c) < 0x80) append_ascii(out, c);
  });
}

template <JsonStyle kStyle>
const EscapeTable& json_table() {
  static const EscapeTable kTable =
      ascii_table([](std::string& out, char c) { append_json_ascii(out, c, kStyle); });
  return kTable;
}

const EscapeTable& json_table(JsonStyle style) {
  if (style == JsonStyle::kLog) return json_table<JsonStyle::kLog>();
  return style == JsonStyle::kGo ? json_table<JsonStyle::kGo>()
                                 : json_table<JsonStyle::kProtobuf>();
}

/// Appends `bytes` like Go's %q, but takes the texts of ASCII characters from `ascii`.
void append_like_go(std::string& out, ByteView bytes, const EscapeTable& ascii) {
  while (!(bytes = ascii.append(out, bytes)).empty()) {
    const std::size_t length = utf8_length(bytes);
    if (length == 0) {
      append_byte(out, bytes[0]);
    } else if (const unsigned code = code_point(bytes.substr(0, length)); hidden_rune(code)) {
      append_unicode(out, code);
    } else {
      out += bytes.substr(0, length);
    }
    bytes.remove_prefix(length == 0 ? 1 : length);
  }
}

}  // namespace

std::size_t utf8_length(ByteView text) {
  const auto at = [&](std::size_t i) { return static_cast<unsigned char>(text[i]); };
  const unsigned lead = at(0);
  if (lead < 0x80) return 1;
  const std::size_t length = lead < 0xc2 ? 0 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  if (length == 0 || lead > 0xf4 || length > text.size()) return 0;
  for (std::size_t i = 1; i < length; ++i) {
    if ((at(i) & 0xc0) != 0x80) return 0;
  }
  const bool overlong = (lead == 0xe0 && at(1) < 0xa0) || (lead == 0xf0 && at(1) < 0x90);
  const bool no_rune = (lead == 0xed && at(1) > 0x9f) || (lead == 0xf4 && at(1) > 0x8f);
  return overlong || no_rune ? 0 : length;
}

bool valid_utf8(ByteView text) {
  while (!text.empty()) {
    const std::size_t length = utf8_length(text);
    if (length == 0) return false;
    text.remove_prefix(length);
  }
  return true;
}

void append_utf8(std::string& out, unsigned code) {
  const auto tail = [&](int shift) { out += static_cast<char>(0x80 | ((code >> shift) & 0x3f)); };
  if (code < 0x80) {
    out += static_cast<char>(code);
  } else if (code < 0x800) {
    out += static_cast<char>(0xc0 | (code >> 6));
    tail(0);
  } else if (code < 0x10000) {
    out += static_cast<char>(0xe0 | (code >> 12));
    tail(6), tail(0);
  } else {
    out += static_cast<char>(0xf0 | (code >> 18));
    tail(12), tail(6), tail(0);
  }
}

std::string percent_decode(std::string_view text, bool plus_is_blank) {
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool room = text[i] == '%' && i + 2 < text.size();
    const int high = room ? hex_digit_value(text[i + 1]) : -1;
    const int low = room ? hex_digit_value(text[i + 2]) : -1;
    if (high >= 0 && low >= 0) {
      out += static_cast<char>(high * 16 + low);
      i += 2;
    } else {
      out += plus_is_blank && text[i] == '+' ? ' ' : text[i];
    }
  }
  return out;
}

void append_json_string(std::string& out, ByteView text, JsonStyle style) {
  const EscapeTable& ascii = json_table(style);
  out += '"';
  while (!(text = ascii.append(out, text)).empty()) {
    const std::size_t length = utf8_length(text);
    const ByteView rune = text.substr(0, length == 0 ? 1 : length);
    if (length == 0) {
      out += style == JsonStyle::kProtobuf ? "\xef\xbf\xbd" : "\\ufffd";
    } else if (const unsigned code = code_point(rune); is_escaped_in_json(code, style)) {
      append_json_unicode(out, code);
    } else {
      out += rune;
    }
    text.remove_prefix(rune.size());
  }
  out += '"';
}

void append_printable(std::string& out, ByteView bytes) {
  static const EscapeTable kAscii = ascii_table(append_quoted_ascii);
  append_like_go(out, bytes, kAscii);
}

void append_unquoted(std::string& out, ByteView bytes) {
  static const EscapeTable kAscii = ascii_table([](std::string& text, char c) {
    c == '"' ? text.push_back(c) : append_quoted_ascii(text, c);
  });
  append_like_go(out, bytes, kAscii);
}

std::string printable(ByteView bytes) {
  std::string out;
  out.reserve(bytes.size());
  append_unquoted(out, bytes);
  return out;
}

std::string quoted(ByteView bytes) {
  std::string out;
  out.reserve(bytes.size() + 2);
  append_printable(out += '"', bytes);
  out += '"';
  return out;
}

std::string go_text(ByteView text) {
  std::string out;
  while (!text.empty()) {
    const std::size_t length = utf8_length(text);
    const bool surrogate = length == 0 && text.size() >= 3 && text[0] == '\xED' && (text[1] & 0x20);
    out += length > 0 ? text.substr(0, length) : ByteView("\xEF\xBF\xBD");
    text.remove_prefix(length > 0 ? length : surrogate ? 3 : 1);
  }
  return out;
}

}  // namespace truss
