#pragma once

#include <concepts>
#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/bytes.h"
#include "truss/common/text.h"

namespace truss {

/// Appends compact JSON to a string, in the order called. Unbalanced calls are the caller's bug.
/// *Thread:* one.
class JsonWriter {
 public:
  /// `out` is borrowed.
  explicit JsonWriter(std::string& out, JsonStyle style = JsonStyle::kLog)
      : out_(out), style_(style) {}

  JsonWriter& begin_object() { return open('{'); }
  JsonWriter& end_object() { return close('}'); }
  JsonWriter& begin_array() { return open('['); }
  JsonWriter& end_array() { return close(']'); }
  JsonWriter& key(ByteView name);

  JsonWriter& value(ByteView text);  ///< what is no UTF-8 becomes U+FFFD: for bytes use bytes()
  JsonWriter& value(const char* text) { return value(ByteView(text)); }
  JsonWriter& value(const std::string& text) { return value(ByteView(text)); }
  JsonWriter& value(bool flag);
  JsonWriter& value(double number);
  template <std::integral T>
  requires(!std::same_as<T, bool>) JsonWriter& value(T number) {
    return raw(std::to_string(number));
  }
  template <class T>
  JsonWriter& value(const std::vector<T>& list) {
    begin_array();
    for (const T& item : list) value(item);
    return end_array();
  }
  JsonWriter& null() { return raw("null"); }
  /// Text that is JSON already.
  JsonWriter& raw(ByteView json);

  /// `"name":VALUE`
  template <class T>
  JsonWriter& field(ByteView name, const T& of) {
    return key(name).value(of);
  }
  /// Omits a zero or empty value, like Go's `omitempty`.
  template <class T>
  JsonWriter& field_if_set(ByteView name, const T& of) {
    return of == T() ? *this : field(name, of);
  }
  /// `"name":"BASE64","nameText":"…"`: text as it is, other bytes as printable() has them.
  JsonWriter& bytes(ByteView name, ByteView bytes);

 private:
  JsonWriter& open(char c);
  JsonWriter& close(char c);
  void separate();

  std::string& out_;
  JsonStyle style_;
  bool first_ = true;
};

/// Returns one object, whose fields `fill(JsonWriter&)` writes.
template <class Fill>
std::string json_object(const Fill& fill, JsonStyle style = JsonStyle::kGo) {
  std::string out;
  JsonWriter json(out, style);
  fill(json.begin_object());
  json.end_object();
  return out;
}

/// Bytes for people: printable UTF-8 as it is, all else as in Go's %q (`\x00`, `\n`), without
/// quotes around them, and so without a backslash before those inside.
std::string printable(ByteView bytes);
/// Appends the same.
void append_unquoted(std::string& out, ByteView bytes);

}  // namespace truss
