#pragma once

#include <string>
#include <vector>

#include "truss/common/file_system.h"
#include "truss/measure/chart.h"

namespace truss::bolttool {

using measure::Svg;

/// One curve over the same x as its neighbours.
struct Curve {
  std::string name;
  std::string color;
  std::vector<double> y;  ///< NaN: unknown there
};
/// Curves one below the other, each with its own scale from 0.
std::string draw_curves(const std::string& title, const std::string& x_name,
                        const std::vector<double>& x, const std::vector<Curve>& curves);

/// Writes a finished picture to the file `to`, in one step.
Result<> write_svg(FileSystem& fs, const std::string& to, const std::string& picture);

}  // namespace truss::bolttool
