#include "table_layout.h"

#include <absl/strings/str_split.h>

#include <algorithm>
#include <numeric>

namespace truss::tool {
namespace {

using Widths = std::vector<std::size_t>;

/// Cells up to this width never wrap, which keeps numbers, IDs and timestamps in one piece.
constexpr std::size_t kUnbrokenWidth = 24;
/// A wider cell overflows its column, so that one huge value does not make every row huge.
constexpr std::size_t kWidestColumn = 1000;

bool starts_character(char c) { return (static_cast<unsigned char>(c) & 0xC0) != 0x80; }

/// Splits `text` into lines of at most `width` characters, after a space or slash if possible.
std::vector<std::string> wrap_cell(std::string_view text, std::size_t width) {
  std::vector<std::string> lines;
  for (;;) {
    std::size_t end = 0;
    for (std::size_t count = 0; end < text.size(); ++end)
      if (starts_character(text[end]) && ++count > std::max<std::size_t>(width, 1)) break;
    if (end == text.size()) break;
    const std::size_t space = text.rfind(' ', end);
    const std::size_t slash = text.rfind('/', end - 1);
    const bool at_space = space != std::string::npos && space > 0;
    if (at_space) end = space;
    if (!at_space && slash != std::string::npos && slash > 0) end = slash + 1;
    lines.emplace_back(text.substr(0, end));
    text.remove_prefix(end + (at_space ? 1 : 0));
  }
  lines.emplace_back(text);
  return lines;
}

/// Returns the widths that the columns need if all titles wrap, and cells wider than `limit` wrap.
Widths limited_widths(const TableText& table, Widths cells, std::size_t limit) {
  for (std::size_t i = 0; i < cells.size(); ++i) {
    cells[i] = std::min(cells[i], limit);
    for (const absl::string_view word : absl::StrSplit(table.rows.front()[i], ' '))
      cells[i] = std::max(cells[i], width_of(std::string(word)));
  }
  return cells;
}

std::size_t line_width(const Widths& widths, bool boxed) {
  const std::size_t borders = boxed ? 3 * widths.size() + 1 : 2 * (widths.size() - 1);
  return std::accumulate(widths.begin(), widths.end(), borders);
}

std::string row_text(const TableText& table, std::size_t row, const Widths& widths) {
  std::vector<std::vector<std::string>> cells;
  std::size_t height = 1;
  for (std::size_t i = 0; i < widths.size(); ++i)
    height = std::max(height, cells.emplace_back(wrap_cell(table.rows[row][i], widths[i])).size());
  std::string out;
  for (std::size_t line = 0; line < height; ++line) {
    if (table.boxed) out += "| ";
    for (std::size_t i = 0; i < widths.size(); ++i) {
      const std::string text = line < cells[i].size() ? cells[i][line] : "";
      const std::size_t padded = std::min(widths[i], kWidestColumn);
      const std::string padding(padded - std::min(padded, width_of(text)), ' ');
      out += table.right_aligned[i] ? padding + text : text + padding;
      out += table.boxed ? " | " : "  ";
    }
    out.erase(out.find_last_not_of(' ') + 1);
    out += '\n';
  }
  return out;
}

std::string grid_text(const TableText& table, const Widths& widths) {
  std::string rule;
  for (const std::size_t width : widths)
    rule += "+" + std::string(std::min(width, kWidestColumn) + 2, '-');
  rule = table.boxed ? rule + "+\n" : "";
  // A long table comes in batches. Only the first has the titles, and only the last closes the box.
  std::string out = table.first ? rule + row_text(table, 0, widths) + rule : "";
  for (std::size_t row = 1; row < table.rows.size(); ++row) out += row_text(table, row, widths);
  return table.last ? out + rule : out;
}

std::string blocks_text(const TableText& table, std::size_t columns) {
  const std::vector<std::string>& titles = table.rows.front();
  std::size_t indent = 0;
  for (const std::string& title : titles) indent = std::max(indent, width_of(title) + 1);
  indent = std::min(indent, columns / 2);
  const Widths widths{indent, columns - std::min(columns, indent + 2)};
  std::string out;
  for (std::size_t row = 1; row < table.rows.size(); ++row) {
    if (row > 1 || !table.first) out += '\n';
    for (std::size_t i = 0; i < titles.size(); ++i) {
      TableText field{.rows = {}, .right_aligned = {false, false}};
      field.rows.push_back({titles[i].empty() ? "" : titles[i] + ":", table.rows[row][i]});
      out += row_text(field, 0, widths);
    }
  }
  return out;
}

}  // namespace

std::size_t width_of(const std::string& text) {
  return static_cast<std::size_t>(std::ranges::count_if(text, starts_character));
}

Widths widest_cells(const TableText& table, std::size_t first_row) {
  Widths widths = table.least_widths;
  widths.resize(table.right_aligned.size());
  for (std::size_t row = first_row; row < table.rows.size(); ++row) {
    for (std::size_t i = 0; i < widths.size(); ++i)
      widths[i] = std::max(widths[i], width_of(table.rows[row][i]));
  }
  return widths;
}

/// Uses the first layout that fits a terminal of `columns` characters (0 means unlimited): a grid,
/// a grid with wrapped cells, or a block of `TITLE: value` lines for each row.
std::string lay_out(const TableText& table, std::size_t columns) {
  const Widths natural = widest_cells(table, 0);
  if (columns == 0 || line_width(natural, table.boxed) <= columns) return grid_text(table, natural);
  const Widths cells = widest_cells(table, 1);
  for (std::size_t limit = columns; limit >= kUnbrokenWidth; --limit) {
    const Widths widths = limited_widths(table, cells, limit);
    if (line_width(widths, table.boxed) <= columns) return grid_text(table, widths);
  }
  return blocks_text(table, columns);
}

}  // namespace truss::tool
