#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <string_view>

/// The text format of every report is made for a terminal of this size.
namespace truss::peertool {

inline constexpr std::size_t kScreenColumns = 80;
/// One line of the 24 is left for the shell's prompt.
inline constexpr std::size_t kScreenLines = 23;

inline std::size_t line_count(std::string_view text) {
  return static_cast<std::size_t>(std::ranges::count(text, '\n'));
}

/// Breaks one line at spaces into lines of at most `columns` bytes, and ends each with a line
/// break. All lines but the first are indented. A word is never split, and 0 columns mean no limit.
inline std::string wrapped(std::string_view line, std::size_t indent = 2,
                           std::size_t columns = kScreenColumns) {
  std::string out;
  for (std::size_t width = columns; columns > indent && line.size() > width;
       width = columns - indent) {
    std::size_t end = line.rfind(' ', width);
    if (end == std::string_view::npos || end < line.find_first_not_of(' '))
      end = line.find(' ', width);
    if (end == std::string_view::npos) break;
    out.append(line.substr(0, end)).append("\n").append(indent, ' ');
    line.remove_prefix(end + 1);
  }
  return out.append(line).append("\n");
}

}  // namespace truss::peertool
