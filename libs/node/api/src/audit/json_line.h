#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "truss/common/bytes.h"
#include "truss/common/clock.h"

namespace truss::api {

/// Formats a time as `2026-01-31T12:00:00.123456Z`.
void append_utc_time(std::string& out, WallTime time);

/// Builds one line of JSON, field by field. Labels must need no escaping.
class JsonLine {
 public:
  JsonLine() { out_.reserve(kUsualBytes); }

  /// Adds text that needs no escaping.
  JsonLine& word(std::string_view label, std::string_view value);
  /// Adds arbitrary bytes, unless they are empty. Unprintable bytes, quotes and backslashes are
  /// first escaped as in a Go string, so that the value is also safe to print after decoding.
  JsonLine& text(std::string_view label, ByteView value);
  JsonLine& number(std::string_view label, std::int64_t value);
  JsonLine& flag(std::string_view label, bool value);
  /// Adds an ID in hexadecimal, padded with zeros to `width` digits.
  JsonLine& hex(std::string_view label, std::uint64_t value, std::size_t width);
  JsonLine& time(std::string_view label, WallTime value);
  /// Adds the fields that another line's view() has returned.
  JsonLine& fields(std::string_view encoded);

  /// Opens an object with `{` or a list with `[`. The label is empty outside of objects.
  JsonLine& open(std::string_view label, char bracket);
  JsonLine& close(char bracket);
  /// Closes the outermost object, and returns the line with its newline.
  std::string_view end();
  std::string_view view() const { return out_; }

 private:
  static constexpr std::size_t kUsualBytes = 500;
  void start_value(std::string_view label);

  std::string out_;
};

}  // namespace truss::api
