#include "truss/bolttool/svg.h"

#include <cmath>

#include "truss/bolttool/replace.h"

namespace truss::bolttool {

std::string draw_curves(const std::string& title, const std::string& x_name,
                        const std::vector<double>& x, const std::vector<Curve>& curves) {
  std::vector<measure::Chart> charts;
  for (const Curve& curve : curves) {
    measure::ChartCurve line{.color = curve.color};
    for (std::size_t i = 0; i < curve.y.size() && i < x.size(); ++i) {
      if (!std::isnan(curve.y[i])) line.points.push_back({x[i], curve.y[i]});
    }
    charts.push_back({curve.name,
                      measure::linear_axis(x_name, x),
                      measure::linear_axis("", curve.y),
                      measure::CurveStyle::kLine,
                      {std::move(line)}});
  }
  return measure::draw_charts(title, "", charts);
}

Result<> write_svg(FileSystem& fs, const std::string& to, const std::string& picture) {
  TRUSS_ASSIGN(Replacement out, Replacement::begin(fs, to));
  TRUSS_TRY(out.file().pwrite(picture, 0));
  return out.commit(to, {});
}

}  // namespace truss::bolttool
