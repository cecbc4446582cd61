#include "truss/common/json_writer.h"

#include <charconv>

#include "truss/common/base64.h"
#include "truss/common/text.h"

namespace truss {
namespace {

bool is_plain_text(ByteView bytes) {
  unsigned char bits = 0;
  for (const char c : bytes) {
    if (static_cast<unsigned char>(c) < ' ' && c != '\n' && c != '\r' && c != '\t') return false;
    bits |= static_cast<unsigned char>(c);
  }
  return bits < 0x80 || valid_utf8(bytes);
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
  separate();
  append_json_string(out_, name, style_);
  out_ += ':';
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
  field(name, base64_encode(bytes));
  key(std::string(name) + "Text");
  return is_plain_text(bytes) ? value(bytes) : value(printable(bytes));
}

std::string printable(ByteView bytes) {
  std::string out;
  append_unquoted(out, bytes);
  return out;
}

void append_unquoted(std::string& out, ByteView bytes) {
  for (std::size_t at = bytes.find('"'); at != ByteView::npos; at = bytes.find('"')) {
    append_printable(out, bytes.substr(0, at));
    out += '"';
    bytes.remove_prefix(at + 1);
  }
  append_printable(out, bytes);
}

}  // namespace truss
