#pragma once

#include <cstdint>
#include <vector>

#include "html.h"

/// Small pictures as SVG. They take numbers only; words stand beside them.
namespace truss::ui {

/// A line over time, the newest value at the right; its height is the greatest value.
Html line_chart(const std::vector<double>& values);

/// Parts of a whole, side by side. `shade` names a colour of the style sheet, 0 to 4.
struct Part {
  double share = 0;  ///< of 1
  std::uint64_t shade = 0;
};
Html bar(const std::vector<Part>& parts);

}  // namespace truss::ui
