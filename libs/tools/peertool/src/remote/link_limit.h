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

/// Whether a snapshot lasted long enough to exhaust a rate limiter's burst allowance.
inline bool shows_sustained_rate(const DirectionReport& way) {
  return way.bulk_mb_per_second > 0 && way.bulk_limit.kind != RateLimit::kShortTransfer;
}

/// Whether a row should be measured for longer, so that a burst allowance runs out.
inline bool needs_longer_run(const DirectionReport& way, double mb_per_second) {
  return shows_sustained_rate(way) && mb_per_second > 1.05 * way.bulk_mb_per_second;
}

/// Whether a rate may be due to a burst allowance, which grows again while the link is not full.
/// A link that has become faster since the snapshot looks the same.
inline bool may_be_burst(const DirectionReport& way, double mb_per_second) {
  constexpr double kTolerance = 1.1;  // A snapshot's rate includes TCP's slow start.
  return !shows_sustained_rate(way) || mb_per_second > kTolerance * way.bulk_mb_per_second;
}

/// Marks a row whose rate may be due to a burst allowance. The rate stays as it was measured.
inline void mark_burst(const DirectionReport& way, ChannelReport& row) {
  row.may_be_burst = may_be_burst(way, std::max(row.most_mb_per_second, row.mb_per_second));
  if (!row.may_be_burst) return;
  row.note = shows_sustained_rate(way)
                 ? "faster than the snapshot, because of a burst allowance or a changing link"
                 : "no snapshot showed the sustained rate, so this rate may be a burst";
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
