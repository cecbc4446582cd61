#pragma once

#include <string>
#include <string_view>
#include <vector>

/// Writes the SVG pictures of all tools.
namespace truss::measure {

struct ChartPoint {
  double x = 0;
  double y = 0;
};

/// An SVG document with a white background. Coordinates are pixels from the top left corner. Text
/// is escaped, but colors and anchors are not, so they must not come from users.
class Svg {
 public:
  Svg(int width, int height);
  void rectangle(double x, double y, double width, double height, std::string_view color);
  void circle(ChartPoint center, double radius, std::string_view color);
  /// If `filled`, the area that the line encloses gets a lighter shade of `color`.
  void line(const std::vector<ChartPoint>& points, std::string_view color, double width,
            bool filled);

  enum class Style : unsigned char { kPlain, kBold, kUpward };
  /// `anchor` is `start`, `middle` or `end`.
  void text(double x, double y, const std::string& words, std::string_view anchor = "start",
            Style style = Style::kPlain);

  /// Returns the complete document.
  std::string finish() const { return body_ + "</svg>\n"; }

 private:
  std::string body_;
};

struct AxisTick {
  double value = 0;
  std::string label{};
};

struct ChartAxis {
  std::string title{};
  double low = 1;  ///< below `high`, and above 0 on a logarithmic axis
  double high = 10;
  std::vector<AxisTick> ticks{};
  bool logarithmic = true;
};

/// Formats a tick as a plain number.
std::string number_label(double value);
/// Returns an axis that covers the positive values from `low` to `high` with 2 to 11 round ticks.
ChartAxis logarithmic_axis(std::string title, double low, double high,
                           std::string (*label)(double) = number_label);
/// Returns an axis from 0 that covers the finite ones of `values` with round ticks.
ChartAxis linear_axis(std::string title, const std::vector<double>& values);

struct ChartCurve {
  std::string name{};                 ///< shown in the legend, unless it is empty
  std::vector<ChartPoint> points{};   ///< a value below an axis is drawn on that axis
  std::string color{};                ///< empty selects a color by the curve's position
  std::vector<ChartPoint> starred{};  ///< the points that get a `*`
};

enum class CurveStyle : unsigned char { kMarkedLine, kLine, kArea };

struct Chart {
  std::string title{};
  ChartAxis x{};
  ChartAxis y{};
  CurveStyle style = CurveStyle::kMarkedLine;
  std::vector<ChartCurve> curves{};  ///< at most kMaxChartCurves
};
inline constexpr std::size_t kMaxChartCurves = 4;

/// Returns an SVG document with two lines of headings, and the charts below each other.
std::string draw_charts(const std::string& title, const std::string& subtitle,
                        const std::vector<Chart>& charts);

}  // namespace truss::measure
