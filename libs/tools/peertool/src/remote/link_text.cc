#include "remote/link_text.h"

#include <algorithm>

#include "remote/link_limit.h"
#include "truss/common/log_text.h"
#include "truss/tool/report.h"
#include "words.h"

namespace truss::peertool {
namespace {

std::string rate_cell(double value) { return text(value >= 100 ? "%.0f" : "%.3g", value); }

std::string time_cell(const Figures& all, double value) {
  return all.count > 0 ? time_text(value) : "-";
}

std::string retransmitted_cell(const ChannelReport& row) {
  if (row.packets == 0) return "-";
  return text("%.2f%%",
              100 * static_cast<double>(row.retransmitted) / static_cast<double>(row.packets));
}

std::string direction_table(const Report& report, const std::string& direction,
                            tool::Format format) {
  tool::Table table({{direction, "channel"},
                     {"size", "size"},
                     {"msgs/s", "messages"},
                     {"Mbit/s", "megabits"},
                     {"p50", "p50"},
                     {"p99", "p99"},
                     {"retrans", "retransmitted"},
                     {"limited by", "limit"}});
  std::string untested;
  for (const ChannelReport& row : report.channels) {
    if (row.direction != direction) continue;
    if (!row.driven) {
      untested += direction + " " + row.channel + " (not tested): " + row.note + "\n";
      continue;
    }
    const bool saturated = row.most_messages_per_second > 0;
    table.add({row.channel, binary_size_text(row.payload_bytes),
               rate_cell(saturated ? row.most_messages_per_second : row.messages_per_second),
               rate_cell(8 * (saturated ? row.most_mb_per_second : row.mb_per_second)),
               time_cell(row.latency, row.latency.p50_us),
               row.latency.count > 1 ? time_text(row.latency.p99_us) : "-", retransmitted_cell(row),
               saturated ? row.limit.name() : "-"});
  }
  return (table.rows() > 0 ? table.render(format) : "") + untested + "\n";
}

std::string heartbeat_delay_table(const LinkReport& link, tool::Format format) {
  tool::Table table(
      {{"heartbeat round trip", "name"}, {"p50", "p50"}, {"p99", "p99"}, {"max", "max"}});
  const auto add = [&](const std::string& name, const Figures& f) {
    table.add({name, time_cell(f, f.p50_us), time_cell(f, f.p99_us), time_cell(f, f.max_us)});
  };
  for (const DirectionReport& way : link.directions) {
    add(way.direction + ", idle", way.idle);
    add(way.direction + ", during a snapshot", way.during_snapshot);
  }
  return table.render(format) + "\n";
}

/// Says how much was sent, because a rate limiter with a larger allowance stays unnoticed.
std::string throughput_line(const ChannelReport& snapshot) {
  const auto count = static_cast<double>(snapshot.sent);
  const std::string sent = binary_size_text(snapshot.payload_bytes * snapshot.sent) + " in " +
                           seconds_text(count / snapshot.messages_per_second);
  if (snapshot.limit.kind == RateLimit::kShortTransfer)
    return snapshot.direction + ": " + sent +
           ", which is too short to show the sustained throughput\n";
  return snapshot.direction + ": " + rate_cell(8 * snapshot.mb_per_second) + " Mbit/s (" + sent +
         "; limited by: " + snapshot.limit.name() + ")\n";
}

}  // namespace

std::string link_conclusions(const Report& report) {
  const LinkReport& link = report.link;
  if (link.flags.empty()) return {};
  std::string out;
  for (const ChannelReport& row : report.channels) {
    if (row.channel == "snapshot" && row.messages_per_second > 0) out += throughput_line(row);
  }
  double idle_us = 0;
  double loaded_us = 0;
  for (const DirectionReport& way : link.directions) {
    idle_us = std::max(idle_us, way.idle.p50_us);
    loaded_us = std::max(loaded_us, way.during_snapshot.max_us);
  }
  out += "round trip: " + time_text(idle_us) + " when idle, up to " + time_text(loaded_us) +
         " during a snapshot\nset: " + link.flags + "\n";
  if (link.writes_per_second > 0) {
    out += "write rate: the link carries " + rate_cell(link.writes_per_second) + " writes of " +
           binary_size_text(link.write_bytes) + " per second to one follower\n";
  }
  return out + "transfer: a database of " + binary_size_text(link.database_bytes) + " takes " +
         seconds_text(link.transfer_seconds) + "\n";
}

std::string link_tables(const Report& report, tool::Format format) {
  std::string out;
  for (const DirectionReport& way : report.link.directions)
    out += direction_table(report, way.direction, format);
  out += heartbeat_delay_table(report.link, format);
  for (const std::string& note : report.notes) out += note + "\n";
  return out;
}

}  // namespace truss::peertool
