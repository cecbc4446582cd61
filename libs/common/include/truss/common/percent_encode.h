#pragma once

#include <string>
#include <string_view>

namespace truss {

/// Writes each byte for which `keep` returns false as an escape such as `%2F`.
template <class Keep>
std::string percent_encode(std::string_view text, Keep keep) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  std::string out;
  out.reserve(text.size());
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (keep(c)) {
      out += c;
    } else {
      out += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return out;
}

/// Returns a predicate that keeps ASCII letters, digits and `punctuation`, which must outlive it.
inline auto alphanumeric_or(std::string_view punctuation) {
  return [punctuation](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           punctuation.find(c) != std::string_view::npos;
  };
}

}  // namespace truss
