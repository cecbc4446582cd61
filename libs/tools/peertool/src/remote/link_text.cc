#include "remote/link_text.h"

#include <algorithm>

#include "truss/common/log_text.h"
#include "truss/peertool/screen.h"
#include "truss/tool/report.h"
#include "words.h"

namespace truss::peertool {
namespace {

std::string retransmitted_cell(const ChannelReport& row) {
  if (row.packets == 0) return "-";
  return text("%.2f%%",
              100 * static_cast<double>(row.retransmitted) / static_cast<double>(row.packets));
}

/// The text format omits the snapshot, which the conclusions show, and the message stream of
/// `link`, which performs like the msgapp stream.
bool is_shown(const Report& report, const ChannelReport& row, tool::Format format) {
  return format == tool::Format::kTable ||
         (row.channel != "snapshot" && (row.channel != "message" || report.kind == "mix"));
}

std::vector<tool::Cell> link_cells(const ChannelReport& row) {
  const bool saturated = row.most_messages_per_second > 0;
  return {row.channel,
          binary_size_text(row.payload_bytes),
          rate_cell(saturated ? row.most_messages_per_second : row.messages_per_second),
          rate_cell(8 * (saturated ? row.most_mb_per_second : row.mb_per_second)) +
              (row.may_be_burst ? "*" : ""),
          time_cell(row.latency, row.latency.p50_us),
          row.latency.count > 1 ? time_text(row.latency.p99_us) : "-",
          retransmitted_cell(row),
          saturated ? row.limit.name() : "-"};
}

/// A box has no space for the latencies, which the table of distributions then shows.
std::string direction_table(const Report& report, const std::string& direction,
                            tool::Format format) {
  const auto fitted = [format](auto cells) {
    if (format == tool::Format::kTable) cells.erase(cells.begin() + 4, cells.begin() + 6);
    return cells;
  };
  tool::Table table(fitted(std::vector<tool::Column>{{direction, "channel"},
                                                     {"size", "size"},
                                                     {"msgs/s", "messages"},
                                                     {"Mbit/s", "megabits"},
                                                     {"p50", "p50"},
                                                     {"p99", "p99"},
                                                     {"retrans", "retransmitted"},
                                                     {"limited by", "limit"}}));
  std::string untested;
  for (const ChannelReport& row : report.channels) {
    if (row.direction != direction) continue;
    if (!is_shown(report, row, format) && (row.driven || row.channel != "snapshot")) continue;
    if (row.driven) {
      table.add(fitted(link_cells(row)));
    } else {
      untested += wrapped(direction + " " + row.channel + " (not tested): " + row.note);
    }
  }
  return (table.rows() > 0 ? table.render(format) : "") + untested;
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

bool write_rate_may_be_burst(const LinkReport& link) {
  return std::ranges::any_of(link.directions, [&](const DirectionReport& way) {
    return way.writes_may_be_burst && way.writes_per_second == link.writes_per_second;
  });
}

/// Says how much was sent, because a rate limiter with a larger allowance stays unnoticed.
std::string throughput_line(const ChannelReport& snapshot) {
  const auto count = static_cast<double>(snapshot.sent);
  const std::string sent = binary_size_text(snapshot.payload_bytes * snapshot.sent) + " in " +
                           seconds_text(count / snapshot.messages_per_second);
  return snapshot.direction + ": " + rate_cell(8 * snapshot.mb_per_second) +
         (snapshot.may_be_burst ? "*" : "") + " Mbit/s (" + sent +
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
  out += "round trip: " + time_text(idle_us) + " when idle" +
         (loaded_us > 0 ? ", up to " + time_text(loaded_us) + " during a snapshot" : "") +
         "\nset: " + link.flags + "\n";
  if (link.writes_per_second > 0) {
    out += "write rate: the link carries " + rate_cell(link.writes_per_second) +
           (write_rate_may_be_burst(link) ? "*" : "") + " writes of " +
           binary_size_text(link.write_bytes) + " per second to one follower\n";
  }
  const bool too_short = std::ranges::any_of(link.directions, [](const DirectionReport& way) {
    return way.bulk_limit.kind == RateLimit::kShortTransfer;
  });
  return out + "transfer: a database of " + binary_size_text(link.database_bytes) + " takes " +
         seconds_text(link.transfer_seconds) +
         (too_short ? " (calculated from a rate with *)\n" : " (calculated)\n");
}

std::string link_tables(const Report& report, tool::Format format) {
  std::string out;
  for (const DirectionReport& way : report.link.directions)
    out += direction_table(report, way.direction, format);
  const auto is_marked = [&](const ChannelReport& row) {
    return row.may_be_burst && (row.channel == "snapshot" || is_shown(report, row, format));
  };
  if (write_rate_may_be_burst(report.link) || std::ranges::any_of(report.channels, is_marked))
    out += "* may be a burst, because no snapshot sustained this rate\n";
  if (format == tool::Format::kTable) out += "\n" + heartbeat_delay_table(report.link, format);
  return out;
}

}  // namespace truss::peertool
