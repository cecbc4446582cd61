#include "charts.h"

#include <algorithm>

namespace truss::ui {
namespace {

constexpr double kWidth = 300;
constexpr double kHeight = 56;

}  // namespace

Html line_chart(const std::vector<double>& values) {
  Html out;
  out << "<svg class=line viewBox=\"0 0 300 60\" preserveAspectRatio=none aria-hidden=true>";
  if (values.size() > 1) {
    const double top = std::max(*std::max_element(values.begin(), values.end()), 1e-12);
    const double step = kWidth / static_cast<double>(values.size() - 1);
    Html points;
    for (std::size_t i = 0; i < values.size(); ++i) {
      points.number(step * static_cast<double>(i)) << ",";
      points.number(2 + kHeight * (1 - values[i] / top)) << " ";
    }
    out << "<polygon points=\"0,60 " << points << "300,60\"/><polyline points=\"" << points
        << "\"/>";
  }
  return out << "</svg>";
}

Html bar(const std::vector<Part>& parts) {
  Html out;
  out << "<svg class=bar viewBox=\"0 0 300 12\" preserveAspectRatio=none aria-hidden=true>"
         "<rect class=rest width=300 height=12 />";
  double at = 0;
  for (const Part& part : parts) {
    const double width = std::clamp(part.share, 0.0, 1 - at) * kWidth;
    out << "<rect class=s";
    out.number(part.shade) << " x=\"";
    out.number(at * kWidth) << "\" width=\"";
    out.number(std::max(width - 1, 0.0)) << "\" height=12 />";
    at += width / kWidth;
  }
  return out << "</svg>";
}

}  // namespace truss::ui
