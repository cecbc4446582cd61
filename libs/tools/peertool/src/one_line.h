#pragma once

#include <algorithm>
#include <cstddef>
#include <exception>
#include <string>

#include "truss/common/go_text.h"

/// Around Cereal's JSON archives.

namespace truss::peertool {

/// JSON as Cereal writes it, a line each value, on one line. Inside strings line ends are escaped.
/// Invalid UTF-8, which a file name in a report can contain, becomes U+FFFD.
inline std::string on_one_line(std::string json) {
  std::erase(json, '\n');
  return go_text(json) + "\n";
}

/// How many objects and arrays lie within each other at most: Cereal's parser takes stack for each.
inline std::size_t nesting(const std::string& json) {
  std::size_t depth = 0;
  std::size_t most = 0;
  bool in_string = false;
  for (std::size_t i = 0; i < json.size(); ++i) {
    const char c = json[i];
    if (in_string) {
      if (c == '\\') ++i;
      in_string = c != '"';
    } else if (c == '"') {
      in_string = true;
    } else if (c == '{' || c == '[') {
      most = std::max(most, ++depth);
    } else if ((c == '}' || c == ']') && depth > 0) {
      --depth;
    }
  }
  return most;
}
inline constexpr std::size_t kMostNesting = 32;

}  // namespace truss::peertool
