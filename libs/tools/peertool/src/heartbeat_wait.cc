#include "heartbeat_wait.h"

#include <memory>

#include "drive.h"
#include "saturation.h"

namespace truss::peertool {
namespace {

/// Runs one round after another, each on an idle channel. Even rounds send only a heartbeat, and
/// odd rounds send the large message first. Thread: the rig's.
class WaitRounds : public std::enable_shared_from_this<WaitRounds> {
 public:
  WaitRounds(Rig& rig, Channel channel, std::uint64_t bytes, Duration duration)
      : rig_(rig), channel_(channel), bytes_(bytes), until_(rig.clock().now() + duration) {}

  void begin() {
    line_ = rig_.open_line([self = shared_from_this()](std::uint64_t index, MonoTime at) {
      self->arrived(index, at);
    });
    send_round();
  }
  bool stalled() const { return rig_.clock().now() - sent_at_ > kStallLimit; }
  bool is_over() const { return over_ || stalled(); }

  HeartbeatWait end() {
    over_ = true;
    rig_.close_line(line_);
    return {channel_name(channel_), bytes_, figures(alone_), figures(behind_)};
  }

 private:
  static constexpr std::uint64_t kMinRounds = 10;
  static constexpr Duration kPause = std::chrono::milliseconds(2);

  bool is_behind() const { return round_ % 2 == 1; }

  /// The heartbeat of a round has an even index, and the large message has the next one.
  void send_round() {
    if (over_) return;
    sent_at_ = rig_.clock().now();
    missing_ = is_behind() ? 2 : 1;
    if (is_behind()) rig_.send(channel_, line_, 2 * round_ + 1, bytes_);
    rig_.send(channel_ == Channel::kPipeline ? channel_ : Channel::kMessage, line_, 2 * round_, 0);
  }

  void arrived(std::uint64_t index, MonoTime at) {
    if (index / 2 != round_) return;
    if (index % 2 == 0) (is_behind() ? behind_ : alone_).add(at - sent_at_);
    if (--missing_ > 0) return;
    over_ = ++round_ >= kMinRounds && at >= until_;
    rig_.executor().post_at(at + kPause, [self = shared_from_this()] { self->send_round(); });
  }

  Rig& rig_;
  const Channel channel_;
  const std::uint64_t bytes_;
  const MonoTime until_;
  std::uint64_t line_ = 0;
  std::uint64_t round_ = 0;
  MonoTime sent_at_{};
  int missing_ = 0;
  bool over_ = false;
  measure::Histogram alone_;
  measure::Histogram behind_;
};

}  // namespace

Result<HeartbeatWait> measure_heartbeat_wait(Rig& rig, Channel channel, std::uint64_t bytes,
                                             Duration duration,
                                             const std::function<bool()>& go_on) {
  const auto rounds = std::make_shared<WaitRounds>(rig, channel, bytes, duration);
  on_executor(rig.executor(), [&] { rounds->begin(); });
  poll_rig(
      rig, [&] { return rounds->is_over(); }, go_on);
  return on_rig(rig, [&]() -> Result<HeartbeatWait> {
    HeartbeatWait out = rounds->end();
    if (rounds->stalled()) return nothing_arrived(rig, channel);
    return out;
  });
}

}  // namespace truss::peertool
