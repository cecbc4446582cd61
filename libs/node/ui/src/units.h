#pragma once

#include <cstdint>
#include <string>
#include <string_view>

/// Formats numbers for display. Sizes and times have three significant digits and a unit.
namespace truss::ui {

std::string count_text(std::uint64_t count);  ///< `12,345,678`
std::string seconds_text(double seconds);     ///< `0.270 ms`
std::string rate_text(double a_second);       ///< `1,234 /s`
/// Shortens `name` to about `most` bytes. It keeps the beginning and the end, where names usually
/// differ.
std::string shortened(std::string_view name, std::size_t most);
/// Formats a count with its noun: `1 member`, `3 members`.
std::string plural(std::uint64_t count, const std::string& one, const std::string& many);

}  // namespace truss::ui
