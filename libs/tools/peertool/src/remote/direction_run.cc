#include "remote/direction_run.h"

#include <algorithm>
#include <set>

#include "drive.h"
#include "remote/link_limit.h"
#include "remote/snapshot_search.h"
#include "truss/common/log_text.h"

// Every workload first measures the idle round trip and the snapshot throughput. Then:
// - `channels` finds the highest rate of each channel and message size, and measures the latency at
//   a fraction of that rate;
// - `heartbeat` measures the gaps between heartbeats during a snapshot;
// - `mix` sends the traffic of a profile.
//
// The "rig" is the session with the listener (`peerbench serve`) on the other host. A "channel" is
// one of the peer transport's connections, and a "row" is the result for one channel and size.
// `done_` is the progress from 0 to 1: a quarter for snapshots and for each other channel.
namespace truss::peertool {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kLinkBatches = 10;
constexpr const char* kNoCallBack = "the listener cannot connect to this host";
constexpr const char* kHeartbeatRoundTrip = "round trip of a heartbeat";

std::vector<measure::Histogram> in_batches(const std::vector<Duration>& samples) {
  std::vector<measure::Histogram> out(std::min(kLinkBatches, samples.size()));
  for (std::size_t i = 0; i < samples.size(); ++i)
    out[i * out.size() / samples.size()].add(samples[i]);
  return out;
}

Figures figures_of(const std::vector<Duration>& samples) {
  measure::Histogram all;
  for (const Duration sample : samples) all.add(sample);
  return figures(all);
}

std::uint64_t snapshot_size(double bytes) {
  return static_cast<std::uint64_t>(
      std::clamp(bytes, 1.0, static_cast<double>(control::kMaxSnapshotBytes)));
}

std::uint64_t mean_append_bytes(const Profile& profile) {
  double bytes = 0;
  double weights = 0;
  for (const PayloadSize& size : profile.append_sizes) {
    bytes += size.weight * static_cast<double>(size.bytes);
    weights += size.weight;
  }
  return static_cast<std::uint64_t>(bytes / weights);
}

/// Compares by verdict, and then by the longest gap. Verdicts below kUnaffected rank as
/// kUnaffected.
bool is_worse(const HeartbeatReport& a, const HeartbeatReport& b) {
  const auto rank = [](const HeartbeatReport& h) {
    return std::pair(std::max(h.verdict, HeartbeatVerdict::kUnaffected), h.gap_max_ms);
  };
  return rank(a) > rank(b);
}

}  // namespace

DirectionRun::DirectionRun(Runtime& runtime, RemoteTarget& rig, Direction direction,
                           const RemoteOptions& options, Report& report, double& done)
    : runtime_(runtime),
      rig_(rig),
      options_(options),
      report_(report),
      summary_(report.link.directions.emplace_back()),
      done_(done) {
  rig.turn(direction);
  summary_.direction = direction == Direction::kOutbound ? "outbound" : "inbound";
}

Result<> DirectionRun::operator()(const ChannelsOptions& options) {
  TRUSS_TRY(measure_idle(options.duration));
  TRUSS_TRY(measure_snapshots(options, options_.fit_snapshots));
  std::set<std::uint64_t> sizes(options_.sizes.begin(), options_.sizes.end());
  sizes.insert(options.append_bytes);
  ChannelsOptions each = options;
  each.duration = std::max<Duration>(options.duration / std::ssize(sizes), 1ms);
  for (const Channel channel : {Channel::kMessage, Channel::kMsgApp, Channel::kPipeline}) {
    if (!rig_.carries(channel)) skip(channel, 0, kNoCallBack);
    for (const std::uint64_t bytes : sizes) {
      if (rig_.carries(channel)) TRUSS_TRY(measure_size(channel, bytes, each));
      done_ += 0.25 / static_cast<double>(sizes.size());
    }
  }
  return {};
}

Result<> DirectionRun::operator()(HeartbeatOptions options) {
  const double needed = in_seconds(options.interval) * static_cast<double>(options.least_gaps);
  TRUSS_TRY(survey(std::chrono::duration_cast<Duration>(std::min(needed, 3.0) * 1s),
                   ChannelsOptions{}.append_bytes));
  if (!rig_.carries(Channel::kSnapshot)) return {};
  options.one_connection = false;
  // Make the snapshot last 10% longer than the required number of heartbeats takes.
  if (options_.fit_snapshots)
    options.snapshot_bytes = snapshot_size(summary_.bulk_mb_per_second * 1e6 * needed * 1.1);
  auto part = measure_heartbeats(rig_, runtime_, options, second_half());
  TRUSS_TRY(rig_.status());
  if (!part) return Unexpected(part.error());
  part->heartbeat.snapshot_may_be_burst =
      may_be_burst(summary_, part->heartbeat.snapshot_mb_per_second);
  summary_.gap_max_ms = part->heartbeat.gap_max_ms;
  part->heartbeat.explanation += " (" + summary_.direction + ")";
  if (is_worse(part->heartbeat, report_.heartbeat)) report_.heartbeat = part->heartbeat;
  take_series(*part);
  return {};
}

Result<> DirectionRun::operator()(MixOptions options) {
  Profile& profile = options.profile;
  TRUSS_TRY(survey(std::min<Duration>(options.duration, 3s), mean_append_bytes(profile)));
  if (!rig_.carries(Channel::kPipeline)) profile.posts_per_second = 0;
  if (!rig_.carries(Channel::kMsgApp))
    profile.heartbeats_per_second = profile.appends_per_second = options.rate = 0;
  if (profile.posts_per_second + profile.heartbeats_per_second + profile.appends_per_second +
          options.rate ==
      0)
    return {};
  TRUSS_ASSIGN(const RemoteTarget::Usage before, rig_.usage());
  auto part = measure_mix(rig_, options, second_half());
  TRUSS_TRY(rig_.status());
  if (!part) return Unexpected(part.error());
  ChannelReport all;
  TRUSS_TRY(account(before, 0, all));
  report_.notes.push_back(summary_.direction + " " + part->notes.front() + "; " +
                          std::to_string(all.retransmitted) + " of " + std::to_string(all.packets) +
                          " packets were retransmitted, and full queues dropped " +
                          std::to_string(all.dropped) + " messages");
  for (const ChannelReport& measured : part->channels) {
    ChannelReport& row = report_.channels.emplace_back(measured);
    row.direction = summary_.direction;
    mark_burst(summary_, row);
    if (row.channel == "msgapp") row.payload_bytes = summary_.write_bytes;
    all.unfinished += row.unfinished;
  }
  take_series(*part);
  return all.unfinished > 0 ? rig_.reconnect() : Result<>();
}

/// Briefly measures the round trip, the snapshot throughput and the append rate. The report needs
/// them, but `heartbeat` and `mix` do not measure them.
Result<> DirectionRun::survey(Duration duration, std::uint64_t append_bytes) {
  const ChannelsOptions options{.warm_up = duration / 4,
                                .duration = duration,
                                .saturation = duration / 2,
                                .append_bytes = append_bytes,
                                .snapshots = 1};
  TRUSS_TRY(measure_idle(duration));
  TRUSS_TRY(measure_snapshots(options, true));
  if (rig_.carries(Channel::kMsgApp))
    TRUSS_TRY(measure_capacity(Channel::kMsgApp, append_bytes, options));
  return {};
}

Result<> DirectionRun::measure_idle(Duration duration) {
  TRUSS_ASSIGN(const auto result,
               drive(Channel::kMessage, 0, 100, std::min<Duration>(duration, 1s)));
  summary_.idle = figures(result.latency());
  round_trip_ = Duration(static_cast<std::int64_t>(result.latency().quantile(0.5)));
  if (report_.kind == "channels") {
    report_.series.push_back(series(summary_.direction + " heartbeat on an idle link",
                                    kHeartbeatRoundTrip, result.batches, nullptr));
  }
  return {};
}

/// Measures the snapshot throughput, and predicts the transfer time of the database. A snapshot of
/// one byte gives the time for connecting and confirming, which does not grow with the database.
/// \param fit  choose the snapshot's size with SnapshotSearch, instead of taking it from `options`
Result<> DirectionRun::measure_snapshots(const ChannelsOptions& options, bool fit) {
  if (!rig_.carries(Channel::kSnapshot)) {
    skip(Channel::kSnapshot, 0, kNoCallBack);
    return {};
  }
  TRUSS_ASSIGN(const Transfer empty, transfer_snapshot(rig_, 1));
  const Duration setup = std::min(empty.took, 4 * round_trip_);
  // A transfer should span many round trips, so that TCP's slow start does not matter.
  const Duration length =
      std::max(2 * options.duration, std::min<Duration>(120 * round_trip_, 20s));
  ChannelReport row;
  TRUSS_ASSIGN(Transfer last,
               fit ? fit_snapshot(length, row) : measure_snapshot(options.snapshot_bytes, row));
  std::vector<Duration> times = {last.took};
  for (; row.sent < options.snapshots; row.answered = ++row.sent) {
    TRUSS_ASSIGN(const Transfer again, transfer_snapshot(rig_, last.bytes));
    last.took += times.emplace_back(again.took);
    last.heartbeats.insert(last.heartbeats.end(), again.heartbeats.begin(), again.heartbeats.end());
  }
  row.latency = figures_of(times);
  set_rate_interval(rig_.clock(), last.from, in_seconds(last.took), row);
  best_bytes_per_second_ = static_cast<double>(last.bytes * row.sent) / in_seconds(last.took);
  summary_.bulk_mb_per_second = row.most_mb_per_second = row.mb_per_second =
      best_bytes_per_second_ / 1e6;
  row.most_messages_per_second = row.messages_per_second =
      static_cast<double>(row.sent) / in_seconds(last.took);
  summary_.bulk_limit = row.limit;
  mark_burst(summary_, row);
  summary_.transfer_seconds =
      in_seconds(setup) + static_cast<double>(options_.database_bytes) / best_bytes_per_second_;
  summary_.during_snapshot = figures_of(last.heartbeats);
  report_.channels.push_back(std::move(row));
  if (report_.kind == "channels") {
    report_.series.push_back(series(summary_.direction + " heartbeat during a snapshot",
                                    kHeartbeatRoundTrip, in_batches(last.heartbeats), nullptr));
  }
  done_ = 0.25;
  return {};
}

Result<Transfer> DirectionRun::fit_snapshot(Duration length, ChannelReport& row) {
  SnapshotSearch search(length);
  Transfer last;
  while (const auto bytes = search.next_bytes()) {
    TRUSS_ASSIGN(last, measure_snapshot(*bytes, row));
    search.add(last.took);
  }
  if (!search.settled()) row.limit = {RateLimit::kShortTransfer};
  return last;
}

Result<Transfer> DirectionRun::measure_snapshot(std::uint64_t bytes, ChannelReport& row) {
  TRUSS_ASSIGN(const RemoteTarget::Usage before, rig_.usage());
  TRUSS_ASSIGN(Transfer transfer, transfer_snapshot(rig_, bytes));
  row = new_row(Channel::kSnapshot, bytes);
  row.sent = row.answered = 1;
  row.most_mb_per_second = static_cast<double>(bytes) / in_seconds(transfer.took) / 1e6;
  TRUSS_TRY(account(before, 0, row));
  if (transfer.took < std::max<Duration>(40 * round_trip_, 100ms))
    row.limit = {RateLimit::kShortTransfer};
  return transfer;
}

Result<ChannelReport> DirectionRun::measure_capacity(Channel channel, std::uint64_t bytes,
                                                     const ChannelsOptions& options) {
  // Packets that an earlier measurement lost would keep the stream's congestion window small.
  if (channel != Channel::kPipeline) TRUSS_TRY(rig_.reconnect());
  const Duration slow_start = (channel == Channel::kPipeline ? 10 : 20) * round_trip_;
  TRUSS_ASSIGN(const RemoteTarget::Usage before, rig_.usage());
  ChannelReport row = new_row(channel, bytes);
  const auto suspicious = [way = summary_, mb = static_cast<double>(row.message_bytes) / 1e6](
                              double per_second) { return needs_longer_run(way, per_second * mb); };
  TRUSS_ASSIGN(const Saturation most,
               saturate_link(rig_, {channel, bytes, std::max(options.warm_up, slow_start),
                                    std::max(options.saturation, slow_start), suspicious}));
  set_highest_rate(most, rig_.clock(), row);
  TRUSS_TRY(account(before, most.max_in_flight, row));
  mark_burst(summary_, row);
  best_bytes_per_second_ = std::max(best_bytes_per_second_, row.most_mb_per_second * 1e6);
  if (channel == Channel::kMsgApp && bytes == options.append_bytes) {
    summary_.write_bytes = bytes;
    summary_.writes_per_second = row.most_messages_per_second;
    summary_.writes_may_be_burst = row.may_be_burst;
  }
  return row;
}

/// Measures the capacity and then the latency for one channel and message size. Latency is measured
/// well below the capacity, where it does not depend on the length of the run.
Result<> DirectionRun::measure_size(Channel channel, std::uint64_t bytes,
                                    const ChannelsOptions& options) {
  // Four concurrent POSTs must finish well within the pipeline's timeout.
  const double longest_seconds = channel == Channel::kPipeline ? 0.5 : 2;
  if (best_bytes_per_second_ > 0 &&
      static_cast<double>(bytes) > best_bytes_per_second_ * longest_seconds) {
    skip(channel, bytes, "the link is too slow for messages of " + binary_size_text(bytes));
    return {};
  }
  TRUSS_ASSIGN(ChannelReport row, measure_capacity(channel, bytes, options));
  row.asked_per_second = std::min(options.per_second / (channel == Channel::kPipeline ? 10 : 1),
                                  row.most_messages_per_second / 3);
  TRUSS_ASSIGN(const auto result, drive(channel, bytes, row.asked_per_second, options.duration));
  set_open_loop(rig_, channel, result, row);
  report_.series.push_back(
      series(row_name(row) + " latency",
             "round trip over the " + row.channel + " channel, from the scheduled send time",
             result.batches, &result.closed_loop));
  report_.channels.push_back(std::move(row));
  return {};
}

/// Adds to `row` what both ends have counted since `before`, and what has limited the rate.
Result<> DirectionRun::account(const RemoteTarget::Usage& before, std::size_t max_in_flight,
                               ChannelReport& row) {
  TRUSS_ASSIGN(const RemoteTarget::Usage after, rig_.usage());
  const auto grown = [&](control::Counter counter) {
    return after.sender[counter] - before.sender[counter];
  };
  const auto share = [&](std::uint64_t microseconds) {
    return static_cast<double>(microseconds) / 1e6 / in_seconds(after.time - before.time);
  };
  row.packets = grown(control::kPackets);
  row.retransmitted = grown(control::kRetransmitted);
  row.dropped = grown(control::kDropped);
  row.limit = find_limit(
      {.channel = row.channel,
       .bytes_per_second = row.most_mb_per_second * 1e6,
       .in_flight = row.most_messages_per_second * in_seconds(round_trip_),
       .max_in_flight = max_in_flight,
       .snapshot_rate = static_cast<double>(after.sender[control::kSnapshotRate]),
       .window_limited = share(grown(control::kWindowLimitedUs)),
       .buffer_limited = share(grown(control::kBufferLimitedUs)),
       .sender_cpu = share(grown(control::kCpuUs)),
       .receiver_cpu = share(after.receiver[control::kCpuUs] - before.receiver[control::kCpuUs])});
  if (grown(control::kStreamsAttached) > 0)
    report_.problems.push_back("an " + summary_.direction + " stream broke and was reconnected");
  return {};
}

/// Sends messages at a fixed rate, whether or not they arrive (an open loop).
Result<measure::OpenLoopResult> DirectionRun::drive(Channel channel, std::uint64_t bytes,
                                                    double per_second, Duration duration) {
  on_executor(rig_.executor(), [this] { rig_.reset_waits(); });
  const Stream stream{
      channel,
      {.per_second = per_second, .warm_up = {}, .duration = duration, .batches = kLinkBatches},
      [bytes](std::uint64_t) { return bytes; }};
  auto results = drive_open(rig_, {stream}, [this](double) { return rig_.status().has_value(); });
  TRUSS_TRY(rig_.status());
  return std::move(results.front());
}

ChannelReport DirectionRun::new_row(Channel channel, std::uint64_t bytes) const {
  return {.channel = channel_name(channel),
          .driven = true,
          .message_bytes = channel == Channel::kSnapshot ? bytes : rig_.wire_bytes(channel, bytes),
          .direction = summary_.direction,
          .payload_bytes = bytes};
}

void DirectionRun::skip(Channel channel, std::uint64_t bytes, const std::string& why) {
  ChannelReport& row = report_.channels.emplace_back(new_row(channel, bytes));
  row.driven = false;
  row.note = why;
}

void DirectionRun::take_series(Report& part) {
  for (Series& each : part.series) {
    each.name.insert(0, summary_.direction + " ");
    each.what.insert(0, summary_.direction + ": ");
    report_.series.push_back(std::move(each));
  }
}

/// Returns a progress callback that maps a workload's progress to the second half of `done_`.
Tick DirectionRun::second_half() {
  return [this](double done) {
    done_ = (1 + done) / 2;
    return rig_.status().has_value();
  };
}

}  // namespace truss::peertool
