#pragma once

#include <algorithm>
#include <string>

#include "truss/peertool/report.h"

namespace truss::peertool {

/// What was observed while a channel ran at its highest rate. Shares are of the elapsed time.
struct FullLoad {
  std::string channel{};
  double bytes_per_second = 0;
  double in_flight = 0;  ///< the rate of messages times the idle round trip
  std::size_t max_in_flight = 0;
  double snapshot_rate = 0;   ///< the sender's limit in bytes per second, or 0
  double window_limited = 0;  ///< the share of time spent waiting for the receiver's window
  double buffer_limited = 0;  ///< the share of time spent waiting for space in the send buffer
  double sender_cpu = 0;
  double receiver_cpu = 0;
};

/// Returns what held a channel back, or kLink if nothing on the two hosts did.
inline RateLimit find_limit(const FullLoad& load) {
  // A resource is the limit if it is kNearly exhausted, or if TCP waits for it kOften of the time.
  constexpr double kNearly = 0.8;
  constexpr double kOften = 0.25;
  if (load.channel == "snapshot" && load.snapshot_rate > 0 &&
      load.bytes_per_second > kNearly * load.snapshot_rate)
    return {RateLimit::kSnapshotRate};
  if (load.sender_cpu > kNearly) return {RateLimit::kSenderCpu};
  if (load.receiver_cpu > kNearly) return {RateLimit::kReceiverCpu};
  // A POST waits for its response, so its worker is idle for a round trip each time.
  const double full =
      (load.channel == "pipeline" ? 0.5 : kNearly) * static_cast<double>(load.max_in_flight);
  if (load.max_in_flight > 0 && load.in_flight > full)
    return {RateLimit::kInFlight, load.max_in_flight};
  if (load.window_limited > kOften) return {RateLimit::kReceiveBuffer};
  if (load.buffer_limited > kOften) return {RateLimit::kSendBuffer};
  return {RateLimit::kLink};
}

/// Whether the network limited a snapshot that lasted long enough to exhaust a burst allowance.
inline bool shows_sustained_rate(const DirectionReport& way) {
  const RateLimit::Kind kind = way.bulk_limit.kind;
  return kind == RateLimit::kLink || kind == RateLimit::kReceiveBuffer ||
         kind == RateLimit::kSendBuffer;
}

/// Lowers the rate of `row` to the sustained rate of the snapshot. A row is measured briefly and
/// after a pause, so a rate limiter may let it exceed the link's rate.
inline void cap_at_sustained_rate(const DirectionReport& way, ChannelReport& row) {
  if (!shows_sustained_rate(way) || row.most_mb_per_second <= way.bulk_mb_per_second) return;
  row.most_messages_per_second *= way.bulk_mb_per_second / row.most_mb_per_second;
  row.most_mb_per_second = way.bulk_mb_per_second;
  row.limit = way.bulk_limit;
}

/// Corrects the rows that blame the link although another row of that direction was much faster.
/// The cause is then the overhead of headers, TCP's backoff if over 0.5% of the packets were
/// retransmitted, or unknown.
inline void revise_limits(std::vector<ChannelReport>& rows, DirectionReport& way) {
  double best = 0;
  for (const ChannelReport& row : rows) {
    if (row.direction == way.direction) best = std::max(best, row.most_mb_per_second);
  }
  for (ChannelReport& row : rows) {
    if (row.direction != way.direction) continue;
    if (row.limit.kind == RateLimit::kLink && row.most_mb_per_second < 0.8 * best) {
      // A small message travels in a packet of its own, and a POST also has HTTP headers.
      const double header_bytes = row.channel == "pipeline" ? 400 : 66;
      const double headers = row.most_messages_per_second * header_bytes / 1e6;
      row.limit.kind = row.most_mb_per_second + headers >= 0.8 * best ? RateLimit::kHeaders
                       : row.retransmitted * 200 > row.packets        ? RateLimit::kTcpBackoff
                                                                      : RateLimit::kUnknown;
    }
    if (row.channel == "snapshot") way.bulk_limit = row.limit;
  }
}

}  // namespace truss::peertool
