#pragma once

#include <cstdint>
#include <string>
#include <string_view>

/// Numbers for people, each with its unit: three digits that matter.
namespace truss::ui {

std::string bytes_text(std::uint64_t bytes);  ///< `1.50 GiB`
std::string count_text(std::uint64_t count);  ///< `12,345,678`
std::string seconds_text(double seconds);     ///< `0.270 ms`
std::string rate_text(double a_second);       ///< `1,234 /s`
/// `1 member`, `3 members`
/// A name of any length in at most so many bytes: its beginning and its end, where names differ.
std::string shortened(std::string_view name, std::size_t most);
std::string plural(std::uint64_t count, const std::string& one, const std::string& many);

}  // namespace truss::ui
