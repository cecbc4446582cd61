#include "truss/measure/chart.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>

#include "truss/common/format.h"
#include "truss/common/visible_text.h"

namespace truss::measure {
namespace {

/// The edges of a chart's plot area, and the heights of the heading and of one chart, in pixels.
constexpr double kLeft = 80;
constexpr double kRight = 780;
constexpr double kTop = 66;
constexpr double kBottom = 296;
constexpr int kHeadingHeight = 56;
constexpr int kChartHeight = 356;
constexpr std::array<const char*, kMaxChartCurves> kColors = {"#1f77b4", "#d62728", "#2ca02c",
                                                              "#7f7f7f"};
/// Curves often coincide, so each is thinner than the one that it may cover.
constexpr std::array<double, kMaxChartCurves> kLineWidths = {4, 2.5, 1.3, 1};

/// Returns the multiples of a round step, from the last one at or below `low` to the first one at
/// or above `high`. The step grows through 1, 2, 5 and 10 times a power of ten until at most 8
/// steps span the range.
std::vector<double> evenly_spaced(double low, double high) {
  double step = std::pow(10, std::floor(std::log10((high - low) / 8)));
  for (const double factor : {2.0, 2.5, 2.0}) {
    if ((high - low) / step > 8) step *= factor;
  }
  std::vector<double> out;
  const double first = std::floor(low / step);
  while (out.empty() || out.back() < high)
    out.push_back((first + static_cast<double>(out.size())) * step);
  return out;
}

/// Returns powers of ten that cover the range, and also 2 and 5 times each power if there is space.
std::vector<double> by_decades(double low, double high) {
  const double decades = std::log10(high / low);
  const double stride = std::pow(10, std::ceil(decades / 8));
  const std::vector<double> multiples =
      decades < 2.5 ? std::vector{1.0, 2.0, 5.0} : std::vector{1.0};
  std::vector<double> out;
  for (double power = std::pow(10, std::floor(std::log10(low)));; power *= stride) {
    for (const double multiple : multiples) {
      if (power * multiple <= low) out.clear();
      out.push_back(power * multiple);
      if (out.back() >= high) return out;
    }
  }
}

std::string pixel_text(double value) { return number_label(std::round(value * 10) / 10); }

std::string attribute(std::string_view name, std::string_view value) {
  return " " + std::string(name) + "=\"" + std::string(value) + "\"";
}
std::string attribute(std::string_view name, double value) {
  return attribute(name, pixel_text(value));
}

/// Returns the position of `value` on the axis, from 0 to 1.
double share_of(const ChartAxis& axis, double value) {
  if (!(value > axis.low)) return 0;
  return std::min(1.0, axis.logarithmic
                           ? std::log(value / axis.low) / std::log(axis.high / axis.low)
                           : (value - axis.low) / (axis.high - axis.low));
}

/// Returns the pixel of a point in a chart whose upper edge is at `top`.
ChartPoint pixel_of(const Chart& chart, double top, ChartPoint point) {
  return {kLeft + share_of(chart.x, point.x) * (kRight - kLeft),
          top + kBottom - share_of(chart.y, point.y) * (kBottom - kTop)};
}

std::string axis_title(const ChartAxis& axis) {
  return axis.title + (axis.logarithmic ? " (logarithmic)" : "");
}

void draw_axes(const Chart& chart, double top, Svg& svg) {
  double last_label = 0;
  for (const AxisTick& tick : chart.x.ticks) {
    const double x = pixel_of(chart, top, {.x = tick.value}).x;
    svg.rectangle(x - 0.5, top + kTop, 1, kBottom - kTop + 5, "#ddd");
    if (x - last_label < 50) continue;  // Keep the labels 50 pixels apart.
    svg.text(x, top + kBottom + 20, tick.label, "middle");
    last_label = x;
  }
  for (const AxisTick& tick : chart.y.ticks) {
    const double y = pixel_of(chart, top, {.y = tick.value}).y;
    svg.rectangle(kLeft - 5, y - 0.5, kRight - kLeft + 5, 1, "#ddd");
    svg.text(kLeft - 8, y + 4, tick.label, "end");
  }
  svg.rectangle(kLeft, top + kBottom - 0.5, kRight - kLeft, 1, "#333");
  svg.rectangle(kLeft - 0.5, top + kTop, 1, kBottom - kTop, "#333");
  svg.text((kLeft + kRight) / 2, top + kBottom + 38, axis_title(chart.x), "middle");
  svg.text(20, top + (kTop + kBottom) / 2, axis_title(chart.y), "middle", Svg::Style::kUpward);
}

void draw_curve(const Chart& chart, std::size_t index, double top, Svg& svg) {
  const ChartCurve& curve = chart.curves[index];
  const std::string color = curve.color.empty() ? kColors.at(index) : curve.color;
  const bool marked = chart.style == CurveStyle::kMarkedLine;
  std::vector<ChartPoint> pixels;
  pixels.reserve(curve.points.size());
  for (const ChartPoint& point : curve.points) pixels.push_back(pixel_of(chart, top, point));
  svg.line(pixels, color, marked ? kLineWidths.at(index) : 1.5, chart.style == CurveStyle::kArea);
  if (marked) {
    for (const ChartPoint& pixel : pixels) svg.circle(pixel, 2 + kLineWidths.at(index), color);
  }
  for (const ChartPoint& point : curve.starred) {
    const ChartPoint pixel = pixel_of(chart, top, point);
    svg.text(pixel.x + 7, pixel.y - 2, "*", "start", Svg::Style::kBold);
  }
  if (curve.name.empty()) return;
  const double legend_x = kLeft + (index % 2 == 0 ? 0 : (kRight - kLeft) / 2);
  const double legend_y = top + (index < 2 ? 36 : 53);
  svg.rectangle(legend_x, legend_y - 10, 12, 12, color);
  svg.text(legend_x + 18, legend_y, curve.name);
}

ChartAxis axis_with_ticks(std::string title, const std::vector<double>& values,
                          std::string (*label)(double), bool logarithmic) {
  ChartAxis out{std::move(title), values.front(), values.back(), {}, logarithmic};
  for (const double value : values) out.ticks.push_back({value, label(value)});
  return out;
}

}  // namespace

Svg::Svg(int width, int height)
    : body_("<svg" + attribute("xmlns", "http://www.w3.org/2000/svg") + attribute("width", width) +
            attribute("height", height) +
            attribute("viewBox", "0 0 " + pixel_text(width) + " " + pixel_text(height)) +
            attribute("font-family", "sans-serif") + attribute("font-size", 12) + ">\n") {
  rectangle(0, 0, width, height, "#ffffff");
}

void Svg::rectangle(double x, double y, double width, double height, std::string_view color) {
  body_ += "<rect" + attribute("x", x) + attribute("y", y) + attribute("width", width) +
           attribute("height", height) + attribute("fill", color) + "/>\n";
}

void Svg::circle(ChartPoint center, double radius, std::string_view color) {
  body_ += "<circle" + attribute("cx", center.x) + attribute("cy", center.y) +
           attribute("r", radius) + attribute("fill", color) + "/>\n";
}

void Svg::line(const std::vector<ChartPoint>& points, std::string_view color, double width,
               bool filled) {
  std::string list;
  for (const ChartPoint& point : points)
    list += pixel_text(point.x) + "," + pixel_text(point.y) + " ";
  body_ += "<polyline" + attribute("fill", filled ? color : "none") +
           attribute("fill-opacity", "0.25") + attribute("stroke", color) +
           attribute("stroke-width", width) + attribute("points", list) + "/>\n";
}

void Svg::text(double x, double y, const std::string& words, std::string_view anchor, Style style) {
  if (words.empty()) return;
  body_ += "<text" + attribute("x", x) + attribute("y", y) + attribute("text-anchor", anchor);
  if (style == Style::kBold) body_ += attribute("font-weight", "bold");
  if (style == Style::kUpward)
    body_ += attribute("transform", "rotate(-90 " + pixel_text(x) + " " + pixel_text(y) + ")");
  body_ += ">" + markup_escaped(visible_text(words), MarkupQuotes::kKeep) + "</text>\n";
}

std::string number_label(double value) {
  std::array<char, 32> out{};
  std::snprintf(out.data(), out.size(), "%.12g", value);
  return out.data();
}

ChartAxis logarithmic_axis(std::string title, double low, double high,
                           std::string (*label)(double)) {
  low = std::clamp(low, 1e-9, 1e18);
  high = std::clamp(high, 1.1 * low, 1e19);
  return axis_with_ticks(std::move(title),
                         high < 4 * low ? evenly_spaced(low, high) : by_decades(low, high), label,
                         true);
}

ChartAxis linear_axis(std::string title, const std::vector<double>& values) {
  double high = 0;
  for (const double value : values) {
    if (std::isfinite(value)) high = std::max(high, value);
  }
  return axis_with_ticks(std::move(title), evenly_spaced(0, high > 1e-9 ? high : 1), number_label,
                         false);
}

std::string draw_charts(const std::string& title, const std::string& subtitle,
                        const std::vector<Chart>& charts) {
  Svg svg(820, kHeadingHeight + kChartHeight * static_cast<int>(charts.size()));
  svg.text(kLeft, 22, title, "start", Svg::Style::kBold);
  svg.text(kLeft, 40, subtitle);
  double top = kHeadingHeight;
  for (const Chart& chart : charts) {
    svg.text(kLeft, top + 16, chart.title, "start", Svg::Style::kBold);
    draw_axes(chart, top, svg);
    for (std::size_t curve = 0; curve < chart.curves.size(); ++curve)
      draw_curve(chart, curve, top, svg);
    top += kChartHeight;
  }
  return svg.finish();
}

}  // namespace truss::measure
