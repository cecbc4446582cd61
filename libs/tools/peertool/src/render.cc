#include <algorithm>
#include <cmath>

#include "channels_text.h"
#include "remote/link_text.h"
#include "truss/common/log_text.h"
#include "truss/common/visible_text.h"
#include "truss/peertool/report.h"
#include "truss/peertool/screen.h"
#include "truss/tool/report.h"
#include "words.h"

namespace truss::peertool {
namespace {

using tool::Table;

std::string count_text(double value) {
  if (value >= 100) return text("%.0f", value);
  return text(value >= 10 ? "%.1f" : "%.2f", value);
}

/// With fewer samples, the p99.99 is the maximum, and the table fits 80 columns without it.
bool has_p9999(const Report& report) {
  return std::ranges::any_of(report.series,
                             [](const Series& s) { return s.latency.count >= 10'000; });
}

std::vector<tool::Cell> figure_cells(const std::string& name, const Figures& f, bool p9999) {
  std::vector<tool::Cell> out = {name, f.count};
  const auto add = [&](double us) { out.emplace_back(time_cell(f, us)); };
  for (const double us : {f.p50_us, f.p99_us, f.p999_us}) add(us);
  if (p9999) add(f.p9999_us);
  add(f.max_us);
  return out;
}

Table figure_table(const std::string& title, bool p9999) {
  std::vector<tool::Column> columns = {
      {title, "name"}, {"count", "count"}, {"p50", "p50"}, {"p99", "p99"}, {"p99.9", "p999"}};
  if (p9999) columns.push_back({"p99.99", "p9999"});
  columns.push_back({"max", "max"});
  return Table(std::move(columns));
}

std::string rates(const Report& report, tool::Format format) {
  Table table({{"channel", "channel"},
               {"bytes", "bytes"},
               {"target/s", "asked"},
               {"msgs/s", "messages"},
               {"MB/s", "mb"},
               {"max msgs/s", "most"},
               {"max MB/s", "mostMb"},
               {"lost", "lost"}});
  for (const ChannelReport& c : report.channels) {
    if (!c.driven) continue;
    table.add(
        {c.channel, c.message_bytes,
         c.asked_per_second > 0 ? count_text(c.asked_per_second) : std::string("-"),
         count_text(c.messages_per_second), count_text(c.mb_per_second),
         c.most_messages_per_second > 0 ? count_text(c.most_messages_per_second) : std::string("-"),
         c.most_mb_per_second > 0 ? count_text(c.most_mb_per_second) : std::string("-"), c.lost()});
  }
  return table.rows() == 0 ? "" : table.render(format) + "\n";
}

std::string distributions(const Report& report, tool::Format format) {
  const bool p9999 = has_p9999(report);
  Table table = figure_table("time", p9999);
  for (const Series& s : report.series) {
    table.add(figure_cells(s.name, s.latency, p9999));
    if (format != tool::Format::kTable) continue;
    if (s.closed_loop.count > 0) table.add(figure_cells("  closed loop", s.closed_loop, p9999));
    for (const ChannelReport& c : report.channels) {
      if (s.name != c.channel + " latency" || c.queue_wait.count == 0) continue;
      table.add(figure_cells("  queue wait", c.queue_wait, p9999));
      table.add(figure_cells("  head of line", c.head_of_line, p9999));
      table.add(figure_cells("  generator lag", c.generator_lag, p9999));
    }
  }
  return table.rows() == 0 ? "" : table.render(format);
}

std::string judgements(const Report& report, tool::Format format) {
  Table table({{"95% confidence", "name"}, {"p50", "p50"}, {"p99", "p99"}, {"trend", "trend"}});
  const auto range = [](const Range& r) { return time_text(r.low) + "-" + time_text(r.high); };
  std::string drifts;
  for (const Series& s : report.series) {
    if (s.latency.count < 100) continue;
    table.add({s.name, range(s.p50_us_95), range(s.p99_us_95), s.steady ? "steady" : "NOT steady"});
    if (s.steady || format != tool::Format::kTable) continue;
    drifts +=
        wrapped(visible_text(s.name) +
                text(": drift %+.0f%%, %llu of %zu batches still warming up", s.drift * 100,
                     static_cast<unsigned long long>(s.batches_still_warming), s.batches.size()));
  }
  return table.rows() == 0 ? "" : table.render(format) + drifts + "\n";
}

std::string ways(const Report& report) {
  std::string out;
  for (const ChannelReport& c : report.channels)
    out += wrapped(c.channel + (c.driven ? ": " : " (not tested): ") + c.note);
  return out;
}

std::string notes_text(const Report& report) {
  std::string out;
  for (const std::string& note : report.notes) out += wrapped(visible_text(note));
  return out;
}

std::string limits_text(const LimitsReport& l) {
  return text("msgappv2, 1 KiB entries   encode %6.2f GB/s, decode %6.2f GB/s on one CPU\n",
              l.encode_1k_gb_per_second, l.decode_1k_gb_per_second) +
         text("msgappv2, empty entries   encode %6.2f M/s,  decode %6.2f M/s on one CPU\n",
              l.encode_empty_per_second / 1e6, l.decode_empty_per_second / 1e6) +
         text("plain copy over loopback  %8.0f MB/s\n", l.plain_copy_mb_per_second) +
         text("snapshot channel          %8.0f MB/s: %.2f times the time of the plain copy\n",
              l.snapshot_channel_mb_per_second, l.plain_over_snapshot);
}

std::string gap_line(const char* name, double p999_ms, double max_ms) {
  if (max_ms == 0) return text("%s: not measured\n", name);
  return text("%s: p99.9 %s, longest %s\n", name, time_text(1e3 * p999_ms).c_str(),
              time_text(1e3 * max_ms).c_str());
}

std::string heartbeat_text(const HeartbeatReport& h) {
  std::string out = wrapped("verdict: " + verdict_name(h.verdict) + ": " + h.explanation) +
                    text("heartbeats: every %.3g ms, %llu gaps during snapshots\n", h.interval_ms,
                         static_cast<unsigned long long>(h.gaps));
  if (h.transfers > 0) {
    out += "snapshots: " + std::to_string(h.transfers) + " of " +
           binary_size_text(h.snapshot_bytes) + " each, " + count_text(h.snapshot_mb_per_second) +
           (h.snapshot_may_be_burst ? " MB/s, which may be a burst\n" : " MB/s\n");
  }
  out += gap_line("gaps during snapshots", h.gap_p999_ms, h.gap_max_ms) +
         gap_line("without a snapshot", h.quiet_gap_p999_ms, h.quiet_gap_max_ms);
  if (h.shared_gap_max_ms > 0)
    out += gap_line("on one shared connection", h.shared_gap_p999_ms, h.shared_gap_max_ms);
  return out;
}

std::string gap_histograms(const Report& report) {
  std::string out;
  for (const Series& s : report.series) {
    measure::Histogram all;
    for (const measure::Histogram& batch : histograms(s)) all.merge(batch);
    out += "\n" + wrapped(s.name + " (" + s.what + ")") + draw(all, 50);
  }
  return out;
}

std::string limits_table(const LimitsReport& l, tool::Format format) {
  Table table({{"what", "what"}, {"figure", "figure"}});
  table.add({"encode 1 KiB entries", text("%.2f GB/s", l.encode_1k_gb_per_second)});
  table.add({"decode 1 KiB entries", text("%.2f GB/s", l.decode_1k_gb_per_second)});
  table.add({"encode empty entries", text("%.2f M/s", l.encode_empty_per_second / 1e6)});
  table.add({"decode empty entries", text("%.2f M/s", l.decode_empty_per_second / 1e6)});
  table.add({"plain copy over loopback", text("%.0f MB/s", l.plain_copy_mb_per_second)});
  table.add({"snapshot channel", text("%.0f MB/s", l.snapshot_channel_mb_per_second)});
  table.add({"snapshot time / plain copy time", text("%.2f", l.plain_over_snapshot)});
  return table.render(format);
}

}  // namespace

std::string draw(const measure::Histogram& histogram, std::size_t width) {
  // A row for each third of an octave.
  const auto row_of = [](std::uint64_t ns) {
    return static_cast<int>(
        std::floor(std::log2(static_cast<double>(std::max<std::uint64_t>(ns, 1))) * 3));
  };
  // Delayed messages arrive in bunches, whose tiny gaps would fill dozens of rows.
  const int lowest = row_of(static_cast<std::uint64_t>(histogram.mean() / 16));
  std::vector<std::pair<int, std::uint64_t>> rows;
  for (const auto& bucket : histogram.buckets()) {
    const int row = std::max(lowest, row_of(bucket.low_ns));
    for (int r = rows.empty() ? row : rows.back().first + 1; r < row; ++r) rows.emplace_back(r, 0);
    if (rows.empty() || rows.back().first != row) rows.emplace_back(row, 0);
    rows.back().second += bucket.count;
  }
  std::uint64_t most = 1;
  for (const auto& [row, count] : rows) most = std::max(most, count);
  std::string out;
  for (const auto& [row, count] : rows) {
    // By the logarithm, so that one in ten thousand can be seen.
    const double share =
        std::log1p(static_cast<double>(count)) / std::log1p(static_cast<double>(most));
    const auto bar = static_cast<std::size_t>(std::lround(share * static_cast<double>(width)));
    out += text("  %10s  %-10llu ",
                row == lowest ? "shorter" : time_text(std::exp2(row / 3.0) / 1e3).c_str(),
                static_cast<unsigned long long>(count)) +
           std::string(bar, '#') + "\n";
  }
  return out;
}

namespace {

/// Returns the results that a report begins with, or an empty string if it has none.
std::string conclusions_of(const Report& report) {
  if (report.is_remote()) return link_conclusions(report);
  if (report.kind == "channels") return channels_conclusions(report);
  return report.kind == "heartbeat" ? heartbeat_text(report.heartbeat) : "";
}

/// Renders the tables of rates and latencies that the conclusions rest on.
std::string results_of(const Report& report, tool::Format format) {
  if (report.is_remote()) {
    return (report.heartbeat.gaps > 0 ? heartbeat_text(report.heartbeat) : "") +
           link_tables(report, format);
  }
  if (report.kind == "limits") {
    return format == tool::Format::kTable ? limits_table(report.limits, format)
                                          : limits_text(report.limits);
  }
  if (report.kind == "heartbeat") return {};
  if (!conclusions_of(report).empty()) return channels_tables(report, format);
  if (format == tool::Format::kTable) return {};  // The details have the same tables.
  return judgements(report, format) + rates(report, format) + distributions(report, format) +
         notes_text(report);
}

std::string details_of(const Report& report) {
  constexpr tool::Format kBoxes = tool::Format::kTable;
  std::string out = report.is_remote() ? "" : judgements(report, kBoxes) + rates(report, kBoxes);
  out += distributions(report, kBoxes);
  if (report.kind == "heartbeat") out += gap_histograms(report);
  return out + (report.is_remote() ? "" : ways(report)) + notes_text(report) +
         wrapped(report.title() + ": " + visible_text(report.subject)) +
         wrapped(visible_text(report.machine));
}

std::string footer_of(const Report& report) {
  const std::string subject = visible_text(report.subject);
  return wrapped((report.is_remote() ? "outbound is toward " : "measured: ") + subject +
                 "; -o table shows the details");
}

}  // namespace

std::string render(const Report& report, tool::Format format) {
  if (format == tool::Format::kJson) return to_json(report);
  std::string out;
  for (const std::string& problem : report.problems)
    out += wrapped("problem: " + visible_text(problem));
  // The heartbeat's conclusions include its measurements.
  if (!report.interrupted || report.kind == "heartbeat") out += conclusions_of(report);
  out += (out.empty() ? "" : "\n") + results_of(report, format) +
         (format == tool::Format::kTable ? details_of(report) : footer_of(report));
  return report.next.empty() ? out : out + "next: " + report.next + "\n";
}

}  // namespace truss::peertool
