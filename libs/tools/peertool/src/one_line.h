#pragma once

#include <string>

#include "truss/common/go_text.h"

namespace truss::peertool {

/// JSON as Cereal writes it, a line each value, on one line. Inside strings line ends are escaped.
/// Invalid UTF-8, which a file name in a report can contain, becomes U+FFFD.
inline std::string on_one_line(std::string json) {
  std::erase(json, '\n');
  return go_text(json) + "\n";
}

}  // namespace truss::peertool
