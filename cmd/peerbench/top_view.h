#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "truss/tool/output.h"
#include "truss/top/report.h"

namespace truss::peerbench {

struct TopView {
  tool::Format format = tool::Format::kText;
  bool last_hour = false;               ///< show the last hour instead of the last minute
  std::size_t rows = 10;                ///< the most noisy clients, clients and prefixes shown
  std::vector<std::string> warnings{};  ///< lines of endpoint_warning()
  std::size_t columns = 0;              ///< the terminal's width, or 0 for no limit
  int usage_tables = 2;                 ///< 1 leaves out the prefixes, and 0 also the clients
};

/// What the member at an endpoint says about itself. The IDs are hexadecimal.
struct EndpointIdentity {
  std::string cluster{};
  std::string member{};
  std::string leader{};  ///< empty if the member has no leader
};

/// Returns a warning if the endpoint is in another cluster than `report`, or if it responds
/// although `report` lists it as unreachable. Returns an empty string otherwise.
std::string endpoint_warning(const top::Report& report, const std::string& address,
                             const EndpointIdentity& identity);

/// Renders a parsed report, whose strings are safe on a terminal. The JSON format is one line with
/// the complete report.
std::string render_top(const top::Report& report, const TopView& view);

/// Renders a report in fewer than `height` lines if possible. It gives up rows of clients and
/// prefixes first, then blank lines, then boxes, and finally whole tables.
std::string fit_to_screen(const top::Report& report, TopView view, std::size_t height);

/// Returns the output that replaces the screen's content with the first `height` - 1 lines of
/// `text`. The terminal truncates lines that are too long.
std::string repaint(const std::string& text, std::size_t height);

}  // namespace truss::peerbench
