#pragma once

#include <array>
#include <charconv>
#include <cmath>
#include <optional>
#include <string>
#include <string_view>

namespace truss::peertool {

/// Rewrites each number of `json` in its shortest form. Returns nullopt if a number is too large or
/// too small for a normal double. Cereal converts numbers with RapidJSON 1.1.0, whose behavior is
/// undefined for such numbers, and for spellings of zero such as `0e60`.
inline std::optional<std::string> with_plain_numbers(std::string_view json) {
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
    if (error != std::errc() || (number != 0 && !std::isnormal(number))) return std::nullopt;
    std::array<char, 32> text{};
    out.append(text.data(), std::to_chars(text.data(), text.data() + text.size(), number).ptr);
    out += ' ';  // The following text must not continue the number.
    json.remove_prefix(static_cast<std::size_t>(end - json.data()));
  }
  return out;
}

}  // namespace truss::peertool
