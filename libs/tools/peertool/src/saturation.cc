#include "saturation.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "drive.h"
#include "truss/peer/transport.h"

namespace truss::peertool {
namespace {

std::size_t max_in_flight(const SaturationPlan& plan) {
  if (plan.channel == Channel::kPipeline) return peer::Options{}.pipeline_workers;
  return std::min(kRaftWindowMessages,
                  kRaftWindowBytes / std::max<std::size_t>(plan.payload_bytes, 1));
}

/// Keeps enough messages in flight to fill the link. The window doubles with each round trip until
/// messages begin to queue, so a slow link gets no long backlog. Thread: the rig's.
class AdaptiveWindow : public std::enable_shared_from_this<AdaptiveWindow> {
 public:
  AdaptiveWindow(Rig& rig, const SaturationPlan& plan)
      : rig_(rig),
        plan_(plan),
        // The pipeline needs a short queue to keep its workers busy.
        limit_(max_in_flight(plan) * (plan.channel == Channel::kPipeline ? 4 : 1)) {}

  void begin() {
    line_ = rig_.open_line([self = shared_from_this()](std::uint64_t index, MonoTime at) {
      self->arrived(index, at);
    });
    last_arrival_ = rig_.clock().now();
    warm_at_ = last_arrival_ + plan_.warm_up;
    fill();
  }

  bool is_over() const {
    return (!sending_ && in_flight_.empty()) || rig_.clock().now() - last_arrival_ > kStallLimit;
  }

  Saturation end() {
    sending_ = false;
    rig_.close_line(line_);
    result_.max_in_flight = max_in_flight(plan_);
    result_.lost = in_flight_.size();
    return result_;
  }

 private:
  static constexpr std::size_t kMinWindow = 4;
  static constexpr Duration kQueueAllowance = std::chrono::milliseconds(50);

  void fill() {
    fill_posted_ = false;
    while (sending_ && in_flight_.size() < window_) {
      in_flight_[++sent_] = rig_.clock().now();
      rig_.send(plan_.channel, line_, sent_, plan_.payload_bytes);
    }
  }

  void arrived(std::uint64_t index, MonoTime at) {
    const auto sent = in_flight_.extract(index);
    if (!sent) return;
    const Duration latency = at - sent.mapped();
    fastest_ = std::min(fastest_, latency);
    // A latency far above the fastest one shows that messages are queuing.
    const bool queues = latency > 3 * fastest_ + kQueueAllowance;
    window_ = std::clamp(queues ? window_ - 1 : window_ + 1, kMinWindow, limit_);
    last_arrival_ = at;
    if (sending_ && at >= warm_at_) count(at);
    // The messages that replace a batch of arrivals leave together, as a leader's do.
    if (!std::exchange(fill_posted_, true))
      rig_.executor().post([self = shared_from_this()] { self->fill(); });
  }

  /// An interval begins and ends with an arrival, so a few large messages give an exact rate.
  void count(MonoTime at) {
    if (counted_++ == 0) counted_from_ = at;
    const Duration length = at - counted_from_;
    if (length <= std::max(plan_.duration, kMinSaturation) || counted_ <= 2 * kMinWindow) return;
    const double per_second = static_cast<double>(counted_ - 1) / in_seconds(length);
    sending_ = ++intervals_ < kMaxSaturationIntervals && plan_.measure_again &&
               plan_.measure_again(per_second);
    if (!sending_) result_ = {per_second, counted_from_, length};
    counted_ = 1;
    counted_from_ = at;
  }

  Rig& rig_;
  const SaturationPlan plan_;
  const std::size_t limit_;
  std::uint64_t line_ = 0;
  MonoTime warm_at_{};
  MonoTime last_arrival_{};
  std::size_t window_ = kMinWindow;
  absl::flat_hash_map<std::uint64_t, MonoTime> in_flight_;
  std::uint64_t sent_ = 0;
  Duration fastest_ = Duration::max();
  MonoTime counted_from_{};
  std::uint64_t counted_ = 0;
  int intervals_ = 0;
  bool sending_ = true;
  bool fill_posted_ = false;
  Saturation result_;
};

}  // namespace

Saturation saturate_channel(Rig& rig, const SaturationPlan& plan,
                            const std::function<bool()>& go_on) {
  const auto window = std::make_shared<AdaptiveWindow>(rig, plan);
  on_executor(rig.executor(), [&] { window->begin(); });
  poll_rig(
      rig, [&] { return window->is_over(); }, go_on);
  return on_rig(rig, [&] { return window->end(); });
}

void set_highest_rate(const Saturation& most, const Clock& clock, ChannelReport& row) {
  row.most_messages_per_second = most.per_second;
  row.most_mb_per_second = most.per_second * static_cast<double>(row.message_bytes) / 1e6;
  if (most.per_second == 0) return;
  row.unfinished += most.lost;
  set_rate_interval(clock, most.from, in_seconds(most.length), row);
}

}  // namespace truss::peertool
