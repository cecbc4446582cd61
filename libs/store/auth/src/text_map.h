#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>

namespace truss::auth {

struct TextHash {
  using is_transparent = void;
  std::size_t operator()(std::string_view text) const {
    return std::hash<std::string_view>{}(text);
  }
};

/// A hash map with string keys that can be searched with a string_view without copying it.
template <class T>
using TextMap = std::unordered_map<std::string, T, TextHash, std::equal_to<>>;

}  // namespace truss::auth
