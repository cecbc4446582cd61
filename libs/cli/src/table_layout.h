#pragma once

#include <string>
#include <vector>

namespace truss::tool {

/// The texts of a table. The first row holds the titles.
struct TableText {
  std::vector<std::vector<std::string>> rows;
  std::vector<bool> right_aligned;  ///< one element for each column
  bool boxed = false;
};

/// Returns the number of terminal columns that `text` occupies. A UTF-8 sequence counts once.
std::size_t width_of(const std::string& text);

/// Lays out a table in lines of at most `columns` characters, or of any length if `columns` is 0.
/// No text is dropped. Titles and long cells wrap first. If that is not enough, each row becomes a
/// block of `TITLE: value` lines.
std::string lay_out(const TableText& table, std::size_t columns);

}  // namespace truss::tool
