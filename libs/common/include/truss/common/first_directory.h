#pragma once

#include <string_view>

namespace truss {

/// Returns the first directory of a key prefix, or the whole prefix if it has none. A directory
/// ends with `/` or `:`, so the result for `/sessions/42/` is `/sessions/`.
constexpr std::string_view first_directory(std::string_view prefix) {
  const std::size_t separator = prefix.find_first_of("/:", 1);
  return separator == std::string_view::npos ? prefix : prefix.substr(0, separator + 1);
}

}  // namespace truss
