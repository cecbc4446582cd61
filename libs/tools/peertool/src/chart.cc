#include "chart.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "truss/common/format.h"
#include "truss/common/visible_text.h"
#include "words.h"

namespace truss::peertool {
namespace {

/// The edges of a chart's plot area, and the heights of the heading and of one chart, in pixels.
constexpr double kLeft = 80;
constexpr double kRight = 780;
constexpr double kTop = 66;
constexpr double kBottom = 296;
constexpr std::size_t kHeadingHeight = 56;
constexpr std::size_t kChartHeight = 356;
constexpr std::array<const char*, kMaxChartCurves> kColours = {"#1f77b4", "#d62728", "#2ca02c",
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

/// Returns the position of `value` on the logarithmic axis, from 0 to 1.
double share_of(const ChartAxis& axis, double value) {
  return value > axis.low
             ? std::min(1.0, std::log(value / axis.low) / std::log(axis.high / axis.low))
             : 0;
}
double x_of(const Chart& chart, double x) {
  return kLeft + share_of(chart.x, x) * (kRight - kLeft);
}
double y_of(const Chart& chart, double y) {
  return kBottom - share_of(chart.y, y) * (kBottom - kTop);
}

std::string svg_text(double x, double y, const char* anchor, const std::string& words,
                     const char* attributes = "") {
  return text(R"(<text x="%.1f" y="%.1f" text-anchor="%s"%s>)", x, y, anchor, attributes) +
         markup_escaped(visible_text(words), MarkupQuotes::kKeep) + "</text>\n";
}

std::string svg_line(double x1, double y1, double x2, double y2, const char* colour) {
  return text("<line x1=\"%.1f\" y1=\"%.1f\" x2=\"%.1f\" y2=\"%.1f\" stroke=\"%s\"/>\n", x1, y1, x2,
              y2, colour);
}

std::string draw_axes(const Chart& chart) {
  std::string out;
  double last_label = 0;
  for (const AxisTick& tick : chart.x.ticks) {
    const double x = x_of(chart, tick.value);
    out += svg_line(x, kTop, x, kBottom + 5, "#ddd");
    if (x - last_label < 50) continue;  // Keep the labels 50 pixels apart.
    out += svg_text(x, kBottom + 20, "middle", tick.label);
    last_label = x;
  }
  for (const AxisTick& tick : chart.y.ticks) {
    const double y = y_of(chart, tick.value);
    out +=
        svg_line(kLeft - 5, y, kRight, y, "#ddd") + svg_text(kLeft - 8, y + 4, "end", tick.label);
  }
  return out + svg_line(kLeft, kBottom, kRight, kBottom, "#333") +
         svg_line(kLeft, kTop, kLeft, kBottom, "#333") +
         svg_text((kLeft + kRight) / 2, kBottom + 38, "middle", chart.x.title + " (logarithmic)") +
         "<g transform=\"rotate(-90)\">" +
         svg_text(-(kTop + kBottom) / 2, 20, "middle", chart.y.title + " (logarithmic)") + "</g>\n";
}

std::string draw_curve(const Chart& chart, std::size_t index) {
  const char* const colour = kColours.at(index);
  std::string points;
  std::string markers;
  for (const ChartPoint& point : chart.curves[index].points) {
    const double x = x_of(chart, point.x);
    const double y = y_of(chart, point.y);
    points += text("%.1f,%.1f ", x, y);
    if (!chart.filled)
      markers += text("<circle cx=\"%.1f\" cy=\"%.1f\" r=\"%.1f\" fill=\"%s\"/>\n", x, y,
                      2 + kLineWidths.at(index), colour);
  }
  const double legend_x = kLeft + (index % 2 == 0 ? 0 : (kRight - kLeft) / 2);
  const double legend_y = index < 2 ? 36 : 53;
  return "<polyline points=\"" + points +
         text("\" fill=\"%s\" fill-opacity=\"0.25\" stroke=\"%s\" stroke-width=\"%.1f\"/>\n",
              chart.filled ? colour : "none", colour, chart.filled ? 1 : kLineWidths.at(index)) +
         markers +
         text("<rect x=\"%.1f\" y=\"%.1f\" width=\"12\" height=\"12\" fill=\"%s\"/>\n", legend_x,
              legend_y - 10, colour) +
         svg_text(legend_x + 18, legend_y, "start", chart.curves[index].name);
}

}  // namespace

ChartAxis round_axis(std::string title, double low, double high, std::string (*label)(double)) {
  low = std::clamp(low, 1e-9, 1e18);
  high = std::clamp(high, 1.1 * low, 1e19);
  const std::vector<double> values =
      high < 4 * low ? evenly_spaced(low, high) : by_decades(low, high);
  ChartAxis out{std::move(title), values.front(), values.back()};
  for (const double value : values) out.ticks.push_back({value, label(value)});
  return out;
}

std::string draw_charts(const std::string& title, const std::string& subtitle,
                        const std::vector<Chart>& charts) {
  constexpr const char* kBold = " font-weight=\"bold\"";
  const std::string size =
      text(R"(width="820" height="%zu")", kHeadingHeight + kChartHeight * charts.size());
  std::string out = "<svg xmlns=\"http://www.w3.org/2000/svg\" " + size +
                    " font-family=\"sans-serif\" font-size=\"12\">\n<rect " + size +
                    " fill=\"white\"/>\n" + svg_text(kLeft, 22, "start", title, kBold) +
                    svg_text(kLeft, 40, "start", subtitle);
  for (std::size_t i = 0; i < charts.size(); ++i) {
    const Chart& chart = charts[i];
    out += text("<g transform=\"translate(0,%zu)\">\n", kHeadingHeight + kChartHeight * i) +
           svg_text(kLeft, 16, "start", chart.title, kBold) + draw_axes(chart);
    for (std::size_t curve = 0; curve < chart.curves.size(); ++curve)
      out += draw_curve(chart, curve);
    out += "</g>\n";
  }
  return out + "</svg>\n";
}

}  // namespace truss::peertool
