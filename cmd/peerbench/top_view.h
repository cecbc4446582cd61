#pragma once

#include <cstddef>
#include <string>

#include "truss/tool/output.h"
#include "truss/top/report.h"

namespace truss::peerbench {

struct TopView {
  tool::Format format = tool::Format::kText;
  bool last_hour = false;  ///< show the last hour instead of the last minute
  std::size_t rows = 10;   ///< the most clients, and the most prefixes, that are shown
};

/// Renders a parsed report, whose strings are safe on a terminal. The JSON format is one line with
/// the complete report.
std::string render_top(const top::Report& report, const TopView& view);

/// Returns the output that replaces the screen's content with the first `height` - 1 lines of
/// `text`. The terminal truncates lines that are too long.
std::string repaint(const std::string& text, std::size_t height);

}  // namespace truss::peerbench
