// Chooses the charts of a report.
#include <algorithm>
#include <array>
#include <cmath>
#include <map>

#include "truss/measure/chart.h"
#include "truss/peertool/heartbeat.h"
#include "words.h"

namespace truss::peertool {
namespace {

using measure::Chart;
using measure::ChartAxis;
using measure::ChartCurve;
using measure::ChartPoint;
using measure::logarithmic_axis;

/// A channel has the same color in every chart, and no other curve has that color.
struct ChannelColor {
  const char* channel;
  const char* color;
};
constexpr ChannelColor kChannelColors[] = {
    {"message", "#2ca02c"}, {"msgapp", "#1f77b4"}, {"pipeline", "#d62728"}};
constexpr std::array<const char*, measure::kMaxChartCurves> kOtherColors = {"#9467bd", "#ff7f0e",
                                                                            "#17becf", "#7f7f7f"};

const char* color_of(const Series& series, std::size_t position) {
  for (const ChannelColor& each : kChannelColors) {
    if (series.name.ends_with(std::string(each.channel) + " latency")) return each.color;
  }
  return kOtherColors.at(position);
}

std::string time_label(double ns) {
  if (ns < 1e3) return text("%.4g ns", ns);
  if (ns < 1e6) return text("%.4g us", ns / 1e3);
  return ns < 1e9 ? text("%.4g ms", ns / 1e6) : text("%.4g s", ns / 1e9);
}

/// Counts the samples in columns of equal width on `axis`, and returns their outline.
ChartCurve outline_of(const std::string& name, const measure::Histogram& samples,
                      const ChartAxis& axis) {
  // A column spans at least two buckets of the histogram, or the outline would look like a comb.
  const double step = std::max(std::log(axis.high / axis.low) / 80, 1.0 / 64);
  std::map<double, double> columns;
  for (const auto& bucket : samples.buckets()) {
    const double ns = std::max(static_cast<double>(bucket.low_ns), axis.low);
    columns[std::floor(std::log(ns / axis.low) / step)] += static_cast<double>(bucket.count);
  }
  ChartCurve out{name};
  for (const auto& [column, count] : columns) {
    const double left = axis.low * std::exp(column * step);
    const double right = left * std::exp(step);
    if (!columns.contains(column - 1)) out.points.push_back({left, 0});
    out.points.insert(out.points.end(), {{left, count}, {right, count}});
    if (!columns.contains(column + 1)) out.points.push_back({right, 0});
  }
  return out;
}

Chart latency_chart(const std::vector<const Series*>& group) {
  std::vector<measure::Histogram> samples(group.size());
  measure::Histogram all;
  for (std::size_t i = 0; i < group.size(); ++i) {
    for (const measure::Histogram& batch : histograms(*group[i])) samples[i].merge(batch);
    all.merge(samples[i]);
  }
  Chart out{.title = "Distribution: " + group.front()->what, .style = measure::CurveStyle::kArea};
  out.x = logarithmic_axis("time", std::max(1.0, 0.98 * static_cast<double>(all.least())),
                           1.02 * static_cast<double>(all.greatest()), time_label);
  double most = 10;
  for (std::size_t i = 0; i < group.size(); ++i) {
    ChartCurve& curve = out.curves.emplace_back(outline_of(group[i]->name, samples[i], out.x));
    curve.color = color_of(*group[i], i);
    for (const ChartPoint& point : curve.points) most = std::max(most, point.y);
  }
  out.y = logarithmic_axis("samples", 1, most);
  out.y.low = 0.5;  // A single sample must remain visible.
  return out;
}

/// Series share a chart if they measure the same thing, or if the command exists to compare them.
void add_latency_charts(const Report& report, std::vector<Chart>& out) {
  const bool together = report.kind == "heartbeat" && !report.is_remote();
  std::vector<std::vector<const Series*>> groups;
  for (const Series& series : report.series) {
    // The heartbeat chart takes the place of the few snapshot transfers, which form no
    // distribution.
    if (series.latency.count == 0 ||
        (!report.heartbeat_waits.empty() && series.name.starts_with("snapshot")))
      continue;
    if (groups.empty() || groups.back().size() == measure::kMaxChartCurves ||
        (!together && series.what != groups.back().front()->what))
      groups.emplace_back();
    groups.back().push_back(&series);
  }
  for (const auto& group : groups) out.push_back(latency_chart(group));
}

/// One figure of the rows, which is 0 if it was not measured.
struct SizeFigure {
  const char* title;
  const char* unit;
  double (*of)(const ChannelReport&);
  std::string (*label)(double);
};
constexpr SizeFigure kThroughput{
    "Throughput by message size", "Mbit/s",
    [](const ChannelReport& row) { return 8 * row.most_mb_per_second; }, measure::number_label};
constexpr SizeFigure kMedianLatency{
    "Median latency by message size", "time",
    [](const ChannelReport& row) { return 1e3 * row.latency.p50_us; }, time_label};

/// Adds a chart with a curve for each channel in one direction, if any row has the figure.
void add_size_chart(const std::vector<ChannelReport>& rows, const std::string& direction,
                    const SizeFigure& figure, std::vector<Chart>& out) {
  Chart chart{.title = figure.title + (direction.empty() ? "" : ", " + direction)};
  const bool has_one_stream =
      direction.empty() && std::ranges::count(rows, "message", &ChannelReport::channel) == 0;
  std::map<std::uint64_t, std::string> sizes;
  std::vector<double> values;
  for (const ChannelColor& each : kChannelColors) {
    const std::string channel = each.channel;
    ChartCurve curve{.name = channel == "pipeline" ? channel
                             : has_one_stream      ? "stream"
                                                   : channel + " stream",
                     .color = each.color};
    for (const ChannelReport& row : rows) {
      if (row.direction != direction || row.channel != channel || !(figure.of(row) > 0)) continue;
      const std::uint64_t bytes =
          row.payload_bytes > 0 ? row.payload_bytes : std::max<std::uint64_t>(row.message_bytes, 1);
      sizes[bytes] = binary_size_text(bytes);
      curve.points.push_back({static_cast<double>(bytes), values.emplace_back(figure.of(row))});
      if (row.may_be_burst) curve.starred.push_back(curve.points.back());
    }
    std::ranges::sort(curve.points, {}, &ChartPoint::x);
    if (!curve.points.empty()) chart.curves.push_back(std::move(curve));
  }
  if (values.empty()) return;
  if (std::ranges::any_of(chart.curves, [](const ChartCurve& c) { return !c.starred.empty(); }))
    chart.title += " (* may be a burst)";
  chart.x = {"message size", static_cast<double>(sizes.begin()->first) / 1.5,
             static_cast<double>(sizes.rbegin()->first) * 1.5};
  for (const auto& [bytes, label] : sizes)
    chart.x.ticks.push_back({static_cast<double>(bytes), label});
  const auto [least, most] = std::ranges::minmax(values);
  chart.y = logarithmic_axis(figure.unit, 0.8 * least, 1.05 * most, figure.label);
  out.push_back(std::move(chart));
}

/// Shows how a large message delays a heartbeat. A leader sends that message on `msgapp`, so the
/// chart leaves out the row in which both share the stream `message`.
void add_heartbeat_chart(const std::vector<HeartbeatWait>& waits, std::vector<Chart>& out) {
  Chart chart{.title = "Median heartbeat latency"};
  std::vector<double> values;
  for (const ChannelColor& each : kChannelColors) {
    const auto wait = std::ranges::find(waits, each.channel, &HeartbeatWait::channel);
    if (wait == waits.end() || wait->channel == "message") continue;
    const double alone = 1e3 * wait->alone.p50_us, behind = 1e3 * wait->behind.p50_us;
    if (!(alone > 0 && behind > 0)) continue;
    values.insert(values.end(), {alone, behind});
    chart.curves.push_back({wait->channel == "pipeline" ? "pipeline" : "separate stream",
                            {{1, alone}, {2, behind}},
                            each.color});
  }
  if (values.empty()) return;
  const std::string size = binary_size_text(waits.front().payload_bytes);
  chart.x = {"heartbeat", 0.5, 2.5, {{1, "alone"}, {2, "behind " + size}}, false};
  const auto [least, most] = std::ranges::minmax(values);
  chart.y = logarithmic_axis("time", 0.8 * least, 1.05 * most, time_label);
  out.push_back(std::move(chart));
}

}  // namespace

std::string svg(const Report& report) {
  std::vector<Chart> charts;
  for (const char* direction : {"", "outbound", "inbound"})
    add_size_chart(report.sizes.empty() ? report.channels : report.sizes, direction, kThroughput,
                   charts);
  add_size_chart(report.sizes, "", kMedianLatency, charts);
  add_heartbeat_chart(report.heartbeat_waits, charts);
  add_latency_charts(report, charts);
  const std::string verdict =
      report.kind == "heartbeat" ? ": " + verdict_name(report.heartbeat.verdict) : "";
  return measure::draw_charts(report.title() + ", " + report.subject + ", " + report.date + verdict,
                              report.machine, charts);
}

}  // namespace truss::peertool
