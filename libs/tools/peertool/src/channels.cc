#include "truss/peertool/channels.h"

#include <algorithm>
#include <set>

#include "drive.h"
#include "heartbeat_wait.h"
#include "saturation.h"

namespace truss::peertool {
namespace {

std::string note_of(Channel channel) {
  switch (channel) {
    case Channel::kMessage:
      return "long-lived stream opened by the receiver; carries heartbeats and other small "
             "messages";
    case Channel::kMsgApp:
      return "long-lived stream opened by the receiver; carries appends";
    case Channel::kPipeline:
      return "one POST per message, up to four in parallel; used only while no stream is connected";
    case Channel::kSnapshot:
      break;
  }
  return "one POST per database snapshot, regardless of its size";
}

class Measurement {
 public:
  Measurement(Rig& rig, const ChannelsOptions& options, Tick tick)
      : rig_(rig),
        options_(options),
        tick_(std::move(tick)),
        report_(new_report("channels", rig.subject(), rig.clock())) {}

  Result<Report> run() {
    report_.notes = {"latencies are " + rig_.measured() +
                     ", measured from each message's scheduled send time; the closed-loop rows "
                     "show the same responses without correcting for coordinated omission"};
    std::set<std::uint64_t> sizes(options_.sizes.begin(), options_.sizes.end());
    if (!sizes.empty()) sizes.insert(options_.append_bytes);
    // The comparison of the sizes takes about as long as six channels do.
    share_ = sizes.empty() ? 0.25 : 0.1;
    for (const Channel channel : kSmall) {
      if (stopped_) break;
      TRUSS_TRY(small(channel));
      done_ += share_;
    }
    if (!stopped_) TRUSS_TRY(snapshots());
    done_ += share_;
    if (!sizes.empty()) TRUSS_TRY(compare_sizes(sizes));
    return std::move(report_);
  }

 private:
  static constexpr Channel kSmall[] = {Channel::kMessage, Channel::kMsgApp, Channel::kPipeline};

  /// Reports that `done` (0 to 1) of the current step is complete. Returns false after a stop.
  bool progress(double done) {
    stopped_ = stopped_ || (tick_ && !tick_(done_ + share_ * done));
    return !stopped_;
  }

  Result<> small(Channel channel) {
    ChannelReport out = start(channel, channel == Channel::kMsgApp ? options_.append_bytes : 0);
    out.asked_per_second =
        channel == Channel::kPipeline ? options_.per_second / 10 : options_.per_second;
    TRUSS_ASSIGN(const auto result, measure_latency(
                                        channel, options_.warm_up, options_.duration,
                                        [this](double done) { return progress(0.7 * done); }, out));
    TRUSS_TRY(saturate(channel, {}, 0.7, out));
    report_.series.push_back(series(out.channel + " latency",
                                    rig_.measured() + ", from the scheduled send time",
                                    result.batches, &result.closed_loop));
    report_.channels.push_back(std::move(out));
    return {};
  }

  Result<> compare_sizes(const std::set<std::uint64_t>& sizes) {
    share_ = 0.5 / static_cast<double>(sizes.size());
    for (const std::uint64_t bytes : sizes) {
      TRUSS_TRY(compare_size(bytes));
      done_ += share_;
    }
    share_ = 0.1 / std::size(kSmall);
    for (const Channel channel : kSmall) {
      if (stopped_) break;
      TRUSS_ASSIGN(HeartbeatWait wait,
                   measure_heartbeat_wait(rig_, channel, *sizes.rbegin(), options_.duration / 2,
                                          [this] { return progress(0); }));
      if (!stopped_) report_.heartbeat_waits.push_back(std::move(wait));
      done_ += share_;
    }
    return {};
  }

  /// Both latencies are measured at the same rate, which is well below the slower channel's limit.
  Result<> compare_size(std::uint64_t bytes) {
    const Duration warm_up = options_.warm_up / 2;
    std::pair<Channel, ChannelReport> rows[] = {{Channel::kMsgApp, {}}, {Channel::kPipeline, {}}};
    double per_second = options_.per_second / 10;
    for (auto& [channel, row] : rows) {
      row = start(channel, bytes);
      TRUSS_TRY(saturate(channel, warm_up, 0, row));
      if (row.most_messages_per_second > 0)
        per_second = std::min(per_second, row.most_messages_per_second / 3);
    }
    const Tick tick = [this](double) { return progress(0.5); };
    for (auto& [channel, row] : rows) {
      row.asked_per_second = per_second;
      if (!stopped_) TRUSS_TRY(measure_latency(channel, {}, options_.duration / 2, tick, row));
    }
    if (stopped_) return {};
    for (auto& [channel, row] : rows) report_.sizes.push_back(std::move(row));
    return {};
  }

  ChannelReport start(Channel channel, std::size_t payload) const {
    ChannelReport out;
    out.channel = channel_name(channel);
    out.driven = true;
    out.note = note_of(channel);
    out.payload_bytes = payload;
    out.message_bytes = rig_.wire_bytes(channel, payload);
    return out;
  }

  Result<measure::OpenLoopResult> measure_latency(Channel channel, Duration warm_up,
                                                  Duration duration, const Tick& tick,
                                                  ChannelReport& out) {
    rig_.executor().post([this] { rig_.reset_waits(); });
    const std::uint64_t dropped = rig_.dropped();
    const Stream stream{
        channel,
        {.per_second = out.asked_per_second, .warm_up = warm_up, .duration = duration},
        [payload = out.payload_bytes](std::uint64_t) { return payload; }};
    measure::OpenLoopResult result = std::move(drive_open(rig_, {stream}, tick).front());
    if (result.started == 0 && !stopped_) {
      report_.notes.push_back("the " + out.channel +
                              " latency is unknown, because no message was due during the "
                              "measurement; raise --rate or --duration");
    } else if (result.answered == 0 && !stopped_) {
      return fail(Code::kUnavailable, rig_.subject() + ": no response on the " + out.channel +
                                          " channel (" + std::to_string(result.started) + " sent)");
    }
    out.dropped = rig_.dropped() - dropped;
    set_open_loop(rig_, channel, result, out);
    return result;
  }

  Result<> saturate(Channel channel, Duration warm_up, double done, ChannelReport& out) {
    if (stopped_ || options_.saturation <= Duration::zero()) return {};
    const Saturation most =
        saturate_channel(rig_, {channel, out.payload_bytes, warm_up, options_.saturation},
                         [this, done] { return progress(done); });
    if (stopped_) return {};
    if (most.per_second == 0) return nothing_arrived(rig_, channel);
    set_highest_rate(most, rig_.clock(), out);
    return {};
  }

  Result<> snapshots() {
    ChannelReport out = start(Channel::kSnapshot, 0);
    out.message_bytes = out.payload_bytes = options_.snapshot_bytes;
    const TransferResult result = drive_snapshots(rig_, options_.snapshot_bytes, options_.snapshots,
                                                  [this](double done) { return progress(done); });
    if (result.took.empty() && !stopped_) {
      return fail(Code::kUnavailable, rig_.subject() + ": no snapshot transfer succeeded");
    }
    std::vector<measure::Histogram> each(result.took.size());
    double seconds = 0;
    double quickest = 1e9;
    for (std::size_t i = 0; i < each.size(); ++i) {
      const double took = std::chrono::duration<double>(result.took[i]).count();
      each[i].add(result.took[i]);
      seconds += took;
      if (took >= quickest) continue;
      quickest = took;
      set_rate_interval(rig_.clock(), result.from[i], took, out);
    }
    out.sent = result.took.size() + result.failed;
    out.answered = result.took.size();
    out.dropped = result.failed;
    if (seconds > 0) {
      const auto bytes = static_cast<double>(options_.snapshot_bytes);
      out.messages_per_second = static_cast<double>(each.size()) / seconds;
      out.mb_per_second = out.messages_per_second * bytes / 1e6;
      out.most_messages_per_second = 1 / quickest;
      out.most_mb_per_second = bytes / quickest / 1e6;
    }
    report_.series.push_back(series(
        "snapshot transfer", "from the start of the transfer to the receiver's HTTP 204 response",
        each, nullptr));
    out.latency = report_.series.back().latency;
    report_.channels.push_back(std::move(out));
    return {};
  }

  Rig& rig_;
  const ChannelsOptions options_;
  const Tick tick_;
  Report report_;
  double done_ = 0;
  double share_ = 0;  ///< the current step's part of the progress
  bool stopped_ = false;
};

}  // namespace

Result<Report> measure_channels(Rig& rig, const ChannelsOptions& options, const Tick& tick) {
  return Measurement(rig, options, tick).run();
}

}  // namespace truss::peertool
