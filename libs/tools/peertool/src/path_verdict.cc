#include "path_verdict.h"

#include <algorithm>

#include "drive.h"
#include "truss/common/log_text.h"
#include "words.h"

// judge_path() applies three rules to each direction: large packets, packet loss and bandwidth.
// Each rule adds a Measure with warning and failure thresholds, or reports that data is missing. A
// higher value is always worse, so bandwidth is expressed in seconds per megabyte.
namespace truss::peertool {
namespace {

// A database of 2 GiB takes a quarter of an hour at 20 Mbit/s, and an hour at 5 Mbit/s.
constexpr double kWarnSecondsPerMb = 1e6 / kAdequateBytesPerSecond;
constexpr double kFailSecondsPerMb = 8.0 / 5;
constexpr std::uint64_t kEthernetMtu = 1500;
/// Fewer lost packets can be chance.
constexpr std::uint64_t kMinLostPackets = 3;

/// Keeps the worse of the two directions' measures, and adds advice if this one exceeds its warning
/// threshold.
void add_path_measure(const Measure& measure, const char* fault, const std::string& advice,
                      PathVerdict& out) {
  const auto other = std::ranges::find(out.measures, measure.unit, &Measure::unit);
  if (other == out.measures.end()) {
    out.measures.push_back(measure);
  } else if (measure.value / measure.warn > other->value / other->warn) {
    *other = measure;
  }
  if (measure.value <= measure.warn) return;
  if (std::ranges::count(out.faults, fault) == 0) out.faults.emplace_back(fault);
  out.advice.push_back(fault + advice);
}

void add_packet_size(bool blocked, const std::string& evidence, PathVerdict& out) {
  constexpr double kAny = 0.001;  // These tiny thresholds rank the fault above its symptoms.
  add_path_measure(
      {"large packets", blocked ? 1.0 : 0.0, "blocked", kAny, kAny}, "large packets dropped",
      evidence + ", so check the MTU of both hosts and of any tunnel, and allow ICMP", out);
}

void judge_packet_size(const PathFindings& path, const std::string& direction, PathVerdict& out) {
  if (path.blocked_bytes == 0 && path.passed_bytes < kEthernetMtu)
    return out.unmeasured.push_back(direction + " large packets");
  add_packet_size(path.blocked_bytes > 0,
                  " (" + direction + "): small requests arrive, but " +
                      binary_size_text(path.blocked_bytes) + " never does",
                  out);
}

void judge_loss(const PathFindings& path, const std::string& direction, PathVerdict& out) {
  if (path.packets < kMinPacketsForLoss)
    return out.unmeasured.push_back(direction + " packet loss");
  const double percent_each = 100 / static_cast<double>(path.packets);
  const double warn = std::max(0.5, static_cast<double>(kMinLostPackets - 1) * percent_each);
  add_path_measure(
      {"packet loss", static_cast<double>(path.lost_packets) * percent_each, "%", warn, 2},
      "packet loss",
      " (" + direction + "): " + std::to_string(path.lost_packets) + " of " +
          std::to_string(path.packets) +
          " packets, which also lowers the bandwidth, so look for congestion and interface errors",
      out);
}

bool loses_packets(const PathFindings& path) {
  PathVerdict verdict;
  judge_loss(path, "", verdict);
  return !verdict.faults.empty();
}

/// `rate` is 0 if the link did not slow the test's bursts of data down, which proves nothing,
/// because a rate limiter may have let them through. Otherwise the link was idle for a round trip
/// after each burst, so its true rate is between `rate` and the rate within a burst. The lower rate
/// is shown, and both must be too low for a failure.
void judge_bandwidth(const PathFindings& path, const std::string& direction, PathVerdict& out) {
  const double rate = path.bytes_per_second;
  const bool blocked = path.blocked_bytes > 0;
  if (blocked || (rate == 0 && path.offered_bytes_per_second < kAdequateBytesPerSecond))
    out.unmeasured.push_back(direction + " bandwidth");
  if (!blocked && rate == 0 && path.total_bytes > 0) {
    out.bursts.push_back(binary_size_text(path.total_bytes) + " " + direction + " in " +
                         seconds_text(in_seconds(path.total_time)));
  }
  if (blocked || rate == 0) return;
  const double fail = kFailSecondsPerMb * std::max(1.0, path.burst_bytes_per_second / rate);
  add_path_measure({"bandwidth", 1e6 / rate, "s/MB", kWarnSecondsPerMb, fail}, "low bandwidth",
                   " (" + direction + text("): %.3g Mbit/s", rate * 8e-6) +
                       " slows writes and snapshots, so look for a rate limit or other traffic",
                   out);
}

std::optional<Measure> carried_rate(const PeerFindings& peer) {
  double seconds_per_mb = 0;
  for (const PathFindings* path : {&peer.outbound, &peer.inbound}) {
    if (path->blocked_bytes > 0 || path->bytes_per_second > 0) return std::nullopt;
    if (path->total_bytes == 0) continue;
    seconds_per_mb = std::max(seconds_per_mb, 1e6 * in_seconds(path->total_time) /
                                                  static_cast<double>(path->total_bytes));
  }
  if (seconds_per_mb == 0 || seconds_per_mb > kWarnSecondsPerMb) return std::nullopt;
  return Measure{"bandwidth at least", seconds_per_mb, "s/MB", kWarnSecondsPerMb,
                 kFailSecondsPerMb};
}

}  // namespace

PathVerdict judge_path(const PeerFindings& peer) {
  PathVerdict out{.carried = carried_rate(peer)};
  if (peer.handshake_stalls)
    add_packet_size(true, ": the port responds to small packets, but the TLS handshake stalls",
                    out);
  // The requests for large responses are large too, so outbound loss slows them down.
  PathFindings inbound = peer.inbound;
  if (loses_packets(peer.outbound)) inbound.bytes_per_second = 0;
  for (const auto rule : {judge_packet_size, judge_loss, judge_bandwidth}) {
    rule(peer.outbound, "outbound", out);
    rule(inbound, "inbound", out);
  }
  return out;
}

}  // namespace truss::peertool
