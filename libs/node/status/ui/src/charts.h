#pragma once

#include <cstdint>
#include <vector>

#include "html.h"

/// Small SVG charts. They contain no text; the caller adds the labels.
namespace truss::ui {

/// Draws a time series with the newest value on the right, scaled to the largest value.
Html line_chart(const std::vector<double>& values);

/// One segment of a stacked bar. `shade` selects a color of the style sheet, from 0 to 4.
struct Part {
  double share = 0;  ///< fraction of the bar, from 0 to 1
  std::uint64_t shade = 0;
};
Html bar(const std::vector<Part>& parts);

}  // namespace truss::ui
