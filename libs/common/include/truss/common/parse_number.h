#pragma once

#include <charconv>
#include <cstddef>
#include <optional>
#include <string_view>
#include <type_traits>

/// Parses numbers with the syntax of std::from_chars, which allows no white space, `+` or `0x`, and
/// allows `-` only for signed types. `base` applies only to integers. Thread: any.
namespace truss {

/// Parses the number at the start of `text`, and removes it from `text`. Returns nullopt, and
/// leaves `text` unchanged, if there is no number or if it does not fit in T.
template <class T>
std::optional<T> take_number(std::string_view& text, [[maybe_unused]] int base = 10) {
  T value{};
  const char* const end = text.data() + text.size();
  std::from_chars_result parsed{};
  if constexpr (std::is_integral_v<T>) {
    parsed = std::from_chars(text.data(), end, value, base);
  } else {
    parsed = std::from_chars(text.data(), end, value);
  }
  if (parsed.ec != std::errc()) return std::nullopt;
  text.remove_prefix(static_cast<std::size_t>(parsed.ptr - text.data()));
  return value;
}

/// Parses the number at the start of `text` like take_number(), and ignores what follows it.
template <class T>
std::optional<T> leading_number(std::string_view text, int base = 10) {
  return take_number<T>(text, base);
}

/// Returns nullopt unless all of `text` is one number that fits in T.
template <class T>
std::optional<T> parse_number(std::string_view text, int base = 10) {
  const std::optional<T> value = take_number<T>(text, base);
  if (!text.empty()) return std::nullopt;
  return value;
}

}  // namespace truss
