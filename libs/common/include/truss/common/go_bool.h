#pragma once

#include <optional>
#include <string_view>

namespace truss {

/// Parses a boolean like Go's strconv.ParseBool, which etcd uses for flags and environment
/// variables. Accepts `1`, `t`, `T`, `TRUE`, `true`, `True` and the corresponding false values.
/// Returns nullopt for any other text.
inline std::optional<bool> parse_go_bool(std::string_view text) {
  for (const char* yes : {"1", "t", "T", "TRUE", "true", "True"}) {
    if (text == yes) return true;
  }
  for (const char* no : {"0", "f", "F", "FALSE", "false", "False"}) {
    if (text == no) return false;
  }
  return std::nullopt;
}

}  // namespace truss
