#include "truss/common/json_writer.h"

#include <charconv>

#include "truss/common/base64.h"
#include "truss/common/coding.h"
#include "truss/common/text.h"

namespace truss {
namespace {

/// Whether the eight bytes at `text` are all from 0x20 to 0x7f.
bool is_ascii_word(const char* text) {
  constexpr std::uint64_t kEachByte = 0x0101010101010101;
  const auto word = load_le<std::uint64_t>(text);
  return ((word | (word - kEachByte * ' ')) & (kEachByte * 0x80)) == 0;
}

bool is_plain_text(ByteView bytes) {
  while (true) {
    while (bytes.size() >= 8 && is_ascii_word(bytes.data())) bytes.remove_prefix(8);
    if (bytes.empty()) return true;
    const auto c = static_cast<unsigned char>(bytes.front());
    const std::size_t length = c < 0x80 ? 1 : utf8_length(bytes);
    if (length == 0 || (c < ' ' && c != '\n' && c != '\r' && c != '\t')) return false;
    bytes.remove_prefix(length);
  }
}

/// Appends `"NAME":` for the name `stem` + `suffix`, after a comma unless it is the `first` one.
/// Most names are short and consist of letters, which no style escapes, so they take one append.
void append_name(std::string& out, bool first, ByteView stem, ByteView suffix, JsonStyle style) {
  constexpr std::size_t kMaxShortName = 32;
  const auto is_letter = [](char c) { return (c | 0x20) >= 'a' && (c | 0x20) <= 'z'; };
  char text[kMaxShortName + 4] = {',', '"'};
  char* end = text + 2;
  bool plain = stem.size() + suffix.size() <= kMaxShortName;
  for (const ByteView part : {stem, suffix}) {
    for (std::size_t i = 0; plain && i < part.size(); ++i) plain = is_letter(*end++ = part[i]);
  }
  if (plain) {
    *end++ = '"';
    *end++ = ':';
    const char* const begin = first ? text + 1 : text;
    out.append(begin, static_cast<std::size_t>(end - begin));
    return;
  }
  if (!first) out += ',';
  append_json_string(out, std::string(stem).append(suffix), style);
  out += ':';
}

}  // namespace

void JsonWriter::separate() {
  if (!first_) out_ += ',';
  first_ = false;
}

JsonWriter& JsonWriter::open(char c) {
  separate();
  out_ += c;
  first_ = true;
  return *this;
}

JsonWriter& JsonWriter::close(char c) {
  out_ += c;
  first_ = false;
  return *this;
}

JsonWriter& JsonWriter::key(ByteView name) {
  append_name(out_, first_, name, {}, style_);
  first_ = true;
  return *this;
}

JsonWriter& JsonWriter::raw(ByteView json) {
  separate();
  out_ += json;
  return *this;
}

JsonWriter& JsonWriter::value(ByteView text) {
  separate();
  append_json_string(out_, text, style_);
  return *this;
}

JsonWriter& JsonWriter::value(bool flag) { return raw(flag ? "true" : "false"); }

JsonWriter& JsonWriter::value(double number) {
  char text[32];
  const auto [end, _] = std::to_chars(text, text + sizeof text, number);
  return raw(ByteView(text, static_cast<std::size_t>(end - text)));
}

JsonWriter& JsonWriter::bytes(ByteView name, ByteView bytes) {
  append_name(out_, first_, name, {}, style_);
  out_ += '"';
  out_ += base64_encode(bytes);  // No style escapes a character of Base64.
  out_ += '"';
  append_name(out_, false, name, "Text", style_);
  first_ = true;
  return is_plain_text(bytes) ? value(bytes) : value(printable(bytes));
}

}  // namespace truss
