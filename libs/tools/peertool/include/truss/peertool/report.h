#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "truss/common/clock.h"
#include "truss/common/error.h"
#include "truss/measure/histogram.h"
#include "truss/measure/open_loop.h"
#include "truss/tool/output.h"

/// What peerbench found, as values. `-o json` writes them as Cereal archives; the names of the
/// members are the keys, and stay.
namespace truss::peertool {

inline constexpr const char* kSchema = "truss.peerbench.1";

/// A distribution in microseconds.
struct Figures {
  std::uint64_t count = 0;
  double mean_us = 0;
  double p50_us = 0;
  double p90_us = 0;
  double p99_us = 0;
  double p999_us = 0;
  double p9999_us = 0;
  double max_us = 0;
};
Figures figures(const measure::Histogram& histogram);

/// A 95 % confidence interval.
struct Range {
  double low = 0;
  double high = 0;
};

/// One part of a run: counts of values from `low_ns` on, bucket by bucket.
struct Batch {
  std::vector<std::uint64_t> low_ns{};
  std::vector<std::uint64_t> counts{};
};

/// A distribution with all that it takes to judge it and to compare it with another run's.
struct Series {
  std::string name{};  ///< `msgapp latency`, `heartbeat gap during snapshot`
  std::string what{};  ///< `round trip, from when it was due`
  Figures latency{};
  Range p50_us_95{};
  Range p99_us_95{};
  Figures closed_loop{};  ///< the naive figure of the same answers; count 0 where there is none
  bool steady = false;
  std::uint64_t batches_still_warming = 0;
  double drift = 0;  ///< first to last batch, relative
  std::vector<Batch> batches{};
};
/// `closed_loop` may be null.
Series series(std::string name, std::string what, std::span<const measure::Histogram> batches,
              const measure::Histogram* closed_loop);
std::vector<measure::Histogram> histograms(const Series& series);

/// What kept the rate of a channel from being higher.
struct RateLimit {
  enum Kind : std::uint8_t {
    kNotMeasured,
    kLink,
    kSnapshotRate,
    kSenderCpu,
    kReceiverCpu,
    kInFlight,
    kReceiveBuffer,
    kSendBuffer,
    kHeaders,
    kTcpBackoff,
    kShortTransfer,  ///< A snapshot ended too soon to show a sustained rate.
    kUnknown,
  };
  Kind kind = kNotMeasured;
  std::uint64_t in_flight = 0;  ///< the number of messages, for kInFlight

  /// Returns the form that reports use, such as `link` or `4 in flight`.
  std::string name() const;
  static RateLimit named(const std::string& name);
};

/// One channel as it was driven, or why it was not.
struct ChannelReport {
  std::string channel{};  ///< `message`, `msgapp`, `pipeline`, `snapshot`
  bool driven = false;
  std::string note{};
  std::uint64_t message_bytes = 0;  ///< on the wire, without HTTP
  double asked_per_second = 0;
  double messages_per_second = 0;  ///< at the rate asked for
  double mb_per_second = 0;
  double most_messages_per_second = 0;  ///< with as many under way as the channel takes
  double most_mb_per_second = 0;
  std::uint64_t sent = 0;
  std::uint64_t answered = 0;
  std::uint64_t unfinished = 0;
  std::uint64_t dropped = 0;
  Figures queue_wait{};
  Figures head_of_line{};
  Figures generator_lag{};
  std::string direction{};  ///< `outbound` or `inbound` between two hosts, and otherwise empty
  std::uint64_t payload_bytes = 0;
  Figures latency{};
  /// The interval over which the highest rate was counted, or else the only rate. 0 if unknown.
  std::uint64_t rate_from_unix_us = 0;
  double rate_seconds = 0;
  // Only a measurement between two hosts sets the remaining fields.
  std::uint64_t packets = 0;  ///< the TCP packets that were sent at the highest rate
  std::uint64_t retransmitted = 0;
  RateLimit limit{};
  bool may_be_burst = false;  ///< the rate may be due to a rate limiter's burst allowance

  /// Returns how many messages failed, were dropped or did not arrive in time.
  std::uint64_t lost() const;
};

/// The latency of a heartbeat that is sent directly after a large message.
struct HeartbeatWait {
  std::string channel{};  ///< of the large message
  std::uint64_t payload_bytes = 0;
  Figures alone{};  ///< the same heartbeat without that message
  Figures behind{};
};

/// Returns a name such as `outbound msgapp 256 B`, or only the channel if there is no direction.
std::string row_name(const ChannelReport& row);

/// One direction of the link between two hosts. A figure that was not measured is 0.
struct DirectionReport {
  std::string direction{};
  Figures idle{};  ///< round trips of heartbeats
  Figures during_snapshot{};
  double gap_max_ms = 0;
  double bulk_mb_per_second = 0;
  RateLimit bulk_limit{};
  double transfer_seconds = 0;
  std::uint64_t write_bytes = 0;
  double writes_per_second = 0;
  bool writes_may_be_burst = false;
};

/// What a measurement between two hosts means. The conclusions hold for the worse direction, and
/// are empty if the run ended early.
struct LinkReport {
  std::vector<DirectionReport> directions{};
  std::uint64_t heartbeat_interval_ms = 0;
  std::uint64_t election_timeout_ms = 0;
  std::string flags{};
  std::uint64_t write_bytes = 0;
  double writes_per_second = 0;
  std::uint64_t database_bytes = 0;
  double transfer_seconds = 0;
};

/// How snapshots affect heartbeats, from the least to the most serious result.
enum class HeartbeatVerdict : std::uint8_t { kUnknown, kUnaffected, kDelayed, kAtRisk };
/// Returns `unknown`, `unaffected`, `delayed` or `at risk`.
std::string verdict_name(HeartbeatVerdict verdict);

/// The result of `peerbench heartbeat`.
struct HeartbeatReport {
  double interval_ms = 0;
  std::uint64_t gaps = 0;  ///< seen while a snapshot was on its way
  double gap_p50_ms = 0;
  double gap_p99_ms = 0;
  double gap_p999_ms = 0;
  double gap_max_ms = 0;
  HeartbeatVerdict verdict = HeartbeatVerdict::kUnknown;
  std::string explanation{};
  std::uint64_t snapshot_bytes = 0;
  std::uint64_t transfers = 0;
  double snapshot_mb_per_second = 0;
  bool snapshot_may_be_burst = false;  ///< see ChannelReport::may_be_burst
  double quiet_gap_p999_ms = 0;
  double quiet_gap_max_ms = 0;
  double shared_gap_p999_ms = 0;  ///< both on one connection; 0: not tried
  double shared_gap_max_ms = 0;
};

/// What the tool itself can do on this machine, and beside a plain copy.
struct LimitsReport {
  double encode_1k_gb_per_second = 0;
  double decode_1k_gb_per_second = 0;
  double encode_empty_per_second = 0;
  double decode_empty_per_second = 0;
  double plain_copy_mb_per_second = 0;
  double snapshot_channel_mb_per_second = 0;
  double plain_over_snapshot = 0;  ///< 1.0: as fast as the plain copy
};

struct Report {
  std::string schema = kSchema;
  std::string kind{};  ///< `channels`, `heartbeat`, `mix`, `target`, `limits`
  std::string subject{};
  std::string command{};
  std::string machine{};
  std::string date{};
  std::vector<std::string> notes{};
  std::vector<Series> series{};
  std::vector<ChannelReport> channels{};
  HeartbeatReport heartbeat{};  ///< of that kind only; its keys lie at the top level
  LimitsReport limits{};        ///< likewise
  std::string next{};           ///< the command to type now; empty if all is well
  LinkReport link{};
  std::vector<std::string> problems{};  ///< what failed; any entry causes exit code 1
  /// The msgapp stream and the pipeline at each payload size. Only the local benchmark has these.
  std::vector<ChannelReport> sizes{};
  std::vector<HeartbeatWait> heartbeat_waits{};
  bool interrupted = false;  ///< JSON has only the entry in `problems`

  bool is_remote() const { return !link.directions.empty(); }
  /// Returns the name of the measurement for headings.
  std::string title() const { return is_remote() && kind == "channels" ? "link" : kind; }
};

/// Adds a problem for each channel that lost messages.
void note_lost_messages(Report& report);
/// Marks the report as incomplete, and withdraws a verdict that the rest of the run could change.
void note_interruption(Report& report);

/// With kind, machine and date filled in.
Report new_report(std::string kind, std::string subject, Clock& clock);

std::string to_json(const Report& report);
/// Errors: kCorruption, with what is wrong with it; kFailedPrecondition for a doctor's report or a
/// comparison.
Result<Report> from_json(const std::string& text, const std::string& path);
/// The text format is a summary for one screen. The table format has the details.
std::string render(const Report& report, tool::Format format);

/// `p50  p90 …` lines of a histogram with bars, `width` characters wide.
std::string draw(const measure::Histogram& histogram, std::size_t width);

/// `Intel Xeon …, 2 processors, Linux 6.1`
std::string machine_text();
/// `2026-11-22T23:00:00Z`
std::string utc_text(WallTime when);

}  // namespace truss::peertool
