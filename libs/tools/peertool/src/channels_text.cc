#include "channels_text.h"

#include <algorithm>
#include <vector>

#include "truss/common/visible_text.h"
#include "truss/peertool/screen.h"
#include "truss/tool/report.h"
#include "words.h"

namespace truss::peertool {
namespace {

/// The rows of the stream and of the pipeline for the same message.
struct RowPair {
  const ChannelReport* stream;
  const ChannelReport* pipeline;

  std::string size() const {
    return stream->channel == "message" ? "heartbeat" : binary_size_text(stream->payload_bytes);
  }
  std::string factor() const {
    const double ratio = stream->most_messages_per_second / pipeline->most_messages_per_second;
    return text(ratio >= 9.95 ? "%.0f" : "%.2g", ratio);
  }
};

/// A temporary member receives only heartbeats through the pipeline, so its report has no sizes.
std::vector<RowPair> compared_rows(const Report& report) {
  const bool by_size = !report.sizes.empty();
  const std::vector<ChannelReport>& rows = by_size ? report.sizes : report.channels;
  std::vector<RowPair> out;
  for (const ChannelReport& stream : rows) {
    if (stream.channel != (by_size ? "msgapp" : "message")) continue;
    const auto pipeline = std::ranges::find_if(rows, [&](const ChannelReport& row) {
      return row.channel == "pipeline" && row.payload_bytes == stream.payload_bytes;
    });
    if (pipeline != rows.end() && stream.most_messages_per_second > 0 &&
        pipeline->most_messages_per_second > 0)
      out.push_back({&stream, &*pipeline});
  }
  return out;
}

std::string rate_conclusion(const std::vector<RowPair>& pairs) {
  const RowPair& first = pairs.front();
  std::string out = "The stream carries " + first.factor() + " times as many " + first.size() +
                    " messages as the pipeline";
  if (pairs.size() > 1)
    out += ", and " + pairs.back().factor() + " times as many of " + pairs.back().size();
  return out + ".";
}

/// A leader sends entries on `msgapp` and heartbeats on `message`, so the row of one shared stream
/// describes no real cluster.
std::string wait_conclusion(const std::vector<HeartbeatWait>& waits) {
  const auto stream = std::ranges::find(waits, "msgapp", &HeartbeatWait::channel);
  const auto pipeline = std::ranges::find(waits, "pipeline", &HeartbeatWait::channel);
  if (stream == waits.end() || pipeline == waits.end()) return {};
  return " Behind a message of " + binary_size_text(stream->payload_bytes) +
         ", a heartbeat takes " + time_text(stream->behind.p50_us) +
         " on its own stream, as a leader sends it, and " + time_text(pipeline->behind.p50_us) +
         " on the pipeline.";
}

std::string size_table(const std::vector<RowPair>& pairs, tool::Format format) {
  tool::Table table({{"size", "size"},
                     {"channel", "channel"},
                     {"max msgs/s", "messages"},
                     {"max Mbit/s", "megabits"},
                     {"latency p50", "p50"},
                     {"p99", "p99"}});
  for (const RowPair& pair : pairs) {
    for (const ChannelReport* row : {pair.stream, pair.pipeline}) {
      table.add({pair.size(), row == pair.stream ? "stream" : "pipeline",
                 rate_cell(row->most_messages_per_second), rate_cell(8 * row->most_mb_per_second),
                 time_cell(row->latency, row->latency.p50_us),
                 time_cell(row->latency, row->latency.p99_us)});
    }
  }
  return table.render(format);
}

std::string wait_table(const std::vector<HeartbeatWait>& waits, tool::Format format) {
  if (waits.empty()) return {};
  const std::string size = binary_size_text(waits.front().payload_bytes);
  tool::Table table({{"heartbeat latency", "name"},
                     {"alone p50", "alone"},
                     {"behind " + size + " p50", "p50"},
                     {"max", "max"}});
  for (const HeartbeatWait& wait : waits) {
    table.add({wait.channel == "message"  ? "on the same stream"
               : wait.channel == "msgapp" ? "on a separate stream"
                                          : "on the pipeline",
               time_cell(wait.alone, wait.alone.p50_us), time_cell(wait.behind, wait.behind.p50_us),
               time_cell(wait.behind, wait.behind.max_us)});
  }
  return "\n" + table.render(format);
}

/// Describes a channel that the comparison does not cover.
std::string other_channel_line(const Report& report, const ChannelReport& row) {
  if (row.channel == "snapshot" && row.answered > 0) {
    return "snapshots: " + rate_cell(8 * row.mb_per_second) + " Mbit/s (" +
           std::to_string(row.answered) + " of " + binary_size_text(row.message_bytes) + ")\n";
  }
  if (row.channel != "msgapp" || !report.sizes.empty() || row.most_messages_per_second == 0)
    return {};
  return "entries on the stream: at most " + rate_cell(row.most_messages_per_second) +
         " msgs/s of " + binary_size_text(row.payload_bytes) + ", latency p50 " +
         time_cell(row.latency, row.latency.p50_us) + "\n";
}

}  // namespace

std::string channels_conclusions(const Report& report) {
  const std::vector<RowPair> pairs = compared_rows(report);
  if (pairs.empty()) return {};
  return wrapped(rate_conclusion(pairs) + wait_conclusion(report.heartbeat_waits), 0);
}

std::string channels_tables(const Report& report, tool::Format format) {
  std::string out =
      size_table(compared_rows(report), format) + wait_table(report.heartbeat_waits, format) + "\n";
  for (const ChannelReport& row : report.channels) out += other_channel_line(report, row);
  if (!report.series.empty()) out += wrapped("latencies: " + visible_text(report.series[0].what));
  return out;
}

}  // namespace truss::peertool
