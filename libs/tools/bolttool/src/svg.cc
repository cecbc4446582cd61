#include "truss/bolttool/svg.h"

#include <algorithm>
#include <cmath>
#include <cstdio>

#include "truss/bolttool/replace.h"
#include "truss/common/format.h"
#include "truss/common/visible_text.h"

namespace truss::bolttool {
namespace {

std::string number(double n) {
  char text[32];
  std::snprintf(text, sizeof text, "%.6g", n);
  return text;
}

/// An axis from 0, with two to five intervals whose length is 1, 2 or 5 times a power of ten.
struct Axis {
  explicit Axis(const std::vector<double>& values) {
    double most = 0;
    for (const double value : values) most = std::fmax(most, value);  // fmax ignores NaN.
    if (most <= 0 || !std::isfinite(most)) most = 1;
    const double unit = std::pow(10.0, std::floor(std::log10(most / 5)));
    for (const double factor : {10.0, 5.0, 2.0, 1.0})
      if (most / (unit * factor) <= 5) step = unit * factor;
    intervals = static_cast<int>(std::ceil(most / step));
  }
  double share(double value) const { return value / (step * intervals); }
  std::string label(int tick) const {
    char text[32];
    std::snprintf(text, sizeof text, "%.12g", step * tick);
    return text;
  }

  double step = 1;
  int intervals = 1;
};

}  // namespace

Svg::Svg(int width, int height) {
  const std::string w = std::to_string(width), h = std::to_string(height);
  body_ = "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"" + w + "\" height=\"" + h +
          "\" viewBox=\"0 0 " + w + " " + h + "\" font-family=\"sans-serif\" font-size=\"12\">\n";
  rectangle(0, 0, width, height, "#ffffff");
}

void Svg::rectangle(double x, double y, double width, double height, const std::string& color) {
  body_ += "<rect x=\"" + number(x) + "\" y=\"" + number(y) + "\" width=\"" + number(width) +
           "\" height=\"" + number(height) + "\" fill=\"" + color + "\"/>\n";
}

void Svg::line(const std::vector<std::pair<double, double>>& points, const std::string& color) {
  body_ += "<polyline fill=\"none\" stroke=\"" + color + "\" stroke-width=\"1.5\" points=\"";
  for (const auto& [x, y] : points) body_ += number(x) + "," + number(y) + " ";
  body_ += "\"/>\n";
}

void Svg::text(double x, double y, const std::string& words, const char* anchor) {
  body_ += "<text x=\"" + number(x) + "\" y=\"" + number(y) + "\" text-anchor=\"" + anchor + "\">" +
           markup_escaped(visible_text(words), MarkupQuotes::kKeep) + "</text>\n";
}

std::string draw_curves(const std::string& title, const std::string& x_name,
                        const std::vector<double>& x, const std::vector<Curve>& curves) {
  constexpr double kLeft = 110, kWidth = 640, kHeight = 130, kStep = 200;
  Svg svg(800, static_cast<int>(50 + kStep * static_cast<double>(curves.size())));
  svg.text(kLeft, 20, title);
  const Axis across(x);
  double top = 56;
  for (const Curve& curve : curves) {
    const Axis up(curve.y);
    svg.text(kLeft, top - 8, curve.name);
    svg.rectangle(kLeft, top, kWidth, kHeight, "#f4f4f4");
    for (int tick = 0; tick <= up.intervals; ++tick) {
      const double y = top + kHeight - kHeight * tick / up.intervals;
      svg.rectangle(kLeft, y, kWidth, 0.5, "#c8c8c8");
      svg.text(kLeft - 8, y + 4, up.label(tick), "end");
    }
    for (int tick = 0; tick <= across.intervals; ++tick) {
      const double at = kLeft + kWidth * tick / across.intervals;
      svg.rectangle(at, top, 0.5, kHeight, "#c8c8c8");
      svg.text(at, top + kHeight + 16, across.label(tick), "middle");
    }
    svg.text(kLeft + kWidth / 2, top + kHeight + 32, x_name, "middle");
    std::vector<std::pair<double, double>> points;
    for (std::size_t i = 0; i < curve.y.size() && i < x.size(); ++i) {
      if (std::isnan(curve.y[i])) continue;
      points.emplace_back(kLeft + kWidth * across.share(x[i]),
                          top + kHeight * (1 - up.share(curve.y[i])));
    }
    svg.line(points, curve.color);
    top += kStep;
  }
  return svg.finish();
}

Result<> write_svg(FileSystem& fs, const std::string& to, const std::string& picture) {
  TRUSS_ASSIGN(Replacement out, Replacement::begin(fs, to));
  TRUSS_TRY(out.file().pwrite(picture, 0));
  return out.commit(to, {});
}

}  // namespace truss::bolttool
