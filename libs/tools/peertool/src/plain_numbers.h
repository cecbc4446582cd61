#pragma once

#include <array>
#include <charconv>
#include <cmath>
#include <string>
#include <string_view>
#include <tl/expected.hpp>

#include "truss/json/json.h"

namespace truss::peertool {

/// Rewrites each number of `json` in its shortest form. Cereal converts numbers with RapidJSON
/// 1.1.0, whose behavior is undefined beyond the range of a normal double, and for zeros such as
/// `0e60`. The error is the offset of the first number that is invalid or beyond that range.
inline tl::expected<std::string, std::size_t> with_plain_numbers(std::string_view json) {
  const std::size_t size = json.size();
  std::string out;
  bool quoted = false;
  while (!json.empty()) {
    const char first = json.front();
    if (quoted || first < '0' || first > '9') {
      const std::string_view taken = json.substr(0, quoted && first == '\\' ? 2 : 1);
      if (first == '"') quoted = !quoted;
      out += taken;
      json.remove_prefix(taken.size());
      continue;
    }
    double number = 0;
    const auto [end, error] = std::from_chars(json.data(), json.data() + json.size(), number);
    const std::string_view spelling(json.data(), end);
    if (error != std::errc() || (number != 0 && !std::isnormal(number)) ||
        !Json::parse(spelling).exists()) {
      return tl::unexpected(size - json.size());
    }
    std::array<char, 32> text{};
    out.append(text.data(), std::to_chars(text.data(), text.data() + text.size(), number).ptr);
    out += ' ';  // The following text must not continue the number.
    json.remove_prefix(spelling.size());
  }
  return out;
}

}  // namespace truss::peertool
