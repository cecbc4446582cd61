#include "truss/bolttool/svg.h"

#include <algorithm>
#include <cmath>
#include <cstdio>

#include "truss/bolttool/replace.h"
#include "truss/common/format.h"

namespace truss::bolttool {
namespace {

std::string number(double n) {
  char text[32];
  std::snprintf(text, sizeof text, "%.6g", n);
  return text;
}

double highest(const std::vector<double>& values) {
  double most = 1e-9;
  for (const double value : values) most = std::fmax(most, value);  // passes over NaN
  return most;
}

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
           markup_escaped(words, MarkupQuotes::kKeep) + "</text>\n";
}

std::string draw_curves(const std::string& title, const std::string& x_name,
                        const std::vector<double>& x, const std::vector<Curve>& curves) {
  constexpr double kLeft = 110, kWidth = 640, kHeight = 130, kStep = 170;
  Svg svg(800, static_cast<int>(60 + kStep * static_cast<double>(curves.size())));
  svg.text(kLeft, 20, title);
  const double most_x = x.empty() ? 1 : std::max(x.back(), 1e-9);
  double top = 40;
  for (const Curve& curve : curves) {
    const double most = highest(curve.y);
    svg.rectangle(kLeft, top, kWidth, kHeight, "#f4f4f4");
    std::vector<std::pair<double, double>> points;
    for (std::size_t i = 0; i < curve.y.size() && i < x.size(); ++i) {
      if (std::isnan(curve.y[i])) continue;
      points.emplace_back(kLeft + kWidth * x[i] / most_x, top + kHeight * (1 - curve.y[i] / most));
    }
    svg.line(points, curve.color);
    svg.text(kLeft - 8, top + 12, number(most), "end");
    svg.text(kLeft - 8, top + kHeight, "0", "end");
    svg.text(kLeft + 6, top + 14, curve.name);
    svg.text(kLeft + kWidth, top + kHeight + 16, number(most_x) + " " + x_name, "end");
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
