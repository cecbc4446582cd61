#pragma once

#include <algorithm>

#include "truss/common/format.h"
#include "truss/common/json_writer.h"

namespace truss::api {

/// One line of the audit log.
class AuditLine {
 public:
  /// Starts a list of fields that a later line will include.
  AuditLine() { out_.reserve(kUsualBytes); }
  AuditLine(WallTime now, std::string_view member, std::string_view event) : AuditLine() {
    json_.begin_object()
        .field("time", log_time_text(now))
        .field("member", member)
        .field("event", event);
  }
  AuditLine(const AuditLine&) = delete;
  AuditLine& operator=(const AuditLine&) = delete;

  JsonWriter& json() { return json_; }
  AuditLine& field(std::string_view label, const auto& value) {
    json_.field(label, value);
    return *this;
  }
  /// Adds arbitrary bytes, unless they are empty. Unprintable bytes, quotes and backslashes are
  /// first escaped as in a Go string, so that the value is also safe to print after decoding.
  AuditLine& text(std::string_view label, ByteView value) {
    const auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
    if (std::ranges::all_of(value, is_plain)) return value.empty() ? *this : field(label, value);
    std::string escaped;
    std::string encoded;
    append_printable(escaped, value);
    append_json_string(encoded, escaped);
    json_.key(label).raw(encoded);
    return *this;
  }

  /// Closes the outermost object, and returns the line with its newline.
  std::string_view end() { return out_ += "}\n"; }
  std::string_view view() const { return out_; }

 private:
  static constexpr std::size_t kUsualBytes = 500;

  std::string out_;
  JsonWriter json_{out_};
};

}  // namespace truss::api
