#include "remote/link_load.h"

#include <algorithm>
#include <map>

#include "advice.h"
#include "drive.h"
#include "truss/tool/next.h"

// Puts load on a link of unknown speed. The "rig" is the session with the other host. Its executor
// runs all arrival callbacks, and on_rig() runs a function there and returns the result.
namespace truss::peertool {
namespace {

constexpr Duration kStallLimit = control::kSilenceLimit + std::chrono::seconds(5);
constexpr Duration kUnlimitedWait = Duration::max();

/// Keeps enough messages in flight to fill the link. The window doubles with each round trip until
/// messages begin to queue, so a slow link gets no long backlog. Thread: the rig's.
class AdaptiveWindow {
 public:
  AdaptiveWindow(std::size_t limit, MonoTime now, Duration warm_up, Duration duration)
      : limit_(limit), warm_at_(now + warm_up), duration_(duration), last_arrival_(now) {}

  /// Returns the index of the next message, or nullopt if none may be sent now.
  std::optional<std::uint64_t> next(MonoTime now) {
    if (per_second_ > 0 || in_flight_.size() >= window_) return std::nullopt;
    in_flight_[++sent_] = now;
    return sent_;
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
    count(at);
  }

  bool is_over(MonoTime now) const {
    return (per_second_ > 0 && in_flight_.empty()) || now - last_arrival_ > kStallLimit;
  }
  double per_second() const { return per_second_; }
  std::size_t in_flight() const { return in_flight_.size(); }

 private:
  static constexpr std::size_t kMinWindow = 4;
  static constexpr Duration kQueueAllowance = std::chrono::milliseconds(50);

  /// Counts an arrival after the warm-up, and sets `per_second_` when enough time has passed. The
  /// interval begins and ends with an arrival, so a few large messages give an exact rate.
  void count(MonoTime at) {
    if (at < warm_at_ || per_second_ > 0) return;
    if (counted_++ == 0) counted_from_ = at;
    if (at - counted_from_ > duration_ && counted_ > 2 * kMinWindow)
      per_second_ = static_cast<double>(counted_ - 1) / in_seconds(at - counted_from_);
  }

  const std::size_t limit_;
  const MonoTime warm_at_;
  const Duration duration_;
  MonoTime last_arrival_;
  std::size_t window_ = kMinWindow;
  std::map<std::uint64_t, MonoTime> in_flight_;
  std::uint64_t sent_ = 0;
  Duration fastest_ = Duration::max();
  MonoTime counted_from_{};
  std::uint64_t counted_ = 0;
  double per_second_ = 0;  ///< 0 until the measurement is complete; no message is sent afterwards
};

/// Opens a line, which is a series of messages with one arrival callback. The destructor closes the
/// line, so the callback may refer to local variables.
class ScopedLine {
 public:
  ScopedLine(Rig& rig, Rig::Arrived arrived) : rig_(rig), id_(rig.open_line(std::move(arrived))) {}
  ~ScopedLine() {
    on_executor(rig_.executor(), [this] { rig_.close_line(id_); });
  }
  ScopedLine(const ScopedLine&) = delete;
  ScopedLine& operator=(const ScopedLine&) = delete;

  void send(Channel channel, std::uint64_t index, std::size_t bytes) const {
    rig_.send(channel, id_, index, bytes);
  }

 private:
  Rig& rig_;
  const std::uint64_t id_;
};

Unexpected link_failure(const Rig& rig, const std::string& what) {
  return fail(Code::kUnavailable,
              rig.subject() + ": " + what + tool::next_line({"tracepath", host_of(rig.subject())}));
}

}  // namespace

Result<Saturation> saturate_channel(RemoteTarget& rig, Channel channel, std::size_t payload_bytes,
                                    Duration warm_up, Duration duration) {
  const bool posts = channel == Channel::kPipeline;
  const std::size_t limit =
      posts ? peer::Options{}.pipeline_workers
            : std::min(kRaftWindowMessages,
                       kRaftWindowBytes / std::max<std::size_t>(payload_bytes, 1));
  // The pipeline needs a short queue to keep its workers busy.
  AdaptiveWindow window(posts ? 4 * limit : limit, rig.clock().now(), warm_up, duration);
  std::function<void()> fill;
  const ScopedLine line(rig, [&](std::uint64_t index, MonoTime at) {
    window.arrived(index, at);
    fill();
  });
  fill = [&] {
    while (const auto index = window.next(rig.clock().now()))
      line.send(channel, *index, payload_bytes);
  };
  on_executor(rig.executor(), fill);
  TRUSS_TRY(rig.wait_until([&] { return window.is_over(rig.clock().now()); }, kUnlimitedWait));
  const Saturation out = on_rig(rig, [&] {
    return Saturation{window.per_second(), limit, window.in_flight()};
  });
  if (out.per_second > 0) return out;
  return link_failure(rig, "nothing arrived on the " + channel_name(channel) + " channel for 25 s");
}

Result<Transfer> transfer_snapshot(RemoteTarget& rig, std::uint64_t bytes) {
  constexpr Duration kHeartbeatEvery = std::chrono::milliseconds(25);
  struct Outcome {
    std::optional<MonoTime> ended;
    bool delivered = false;
  };
  const auto outcome = std::make_shared<Outcome>();
  Transfer out{.bytes = bytes};
  std::map<std::uint64_t, MonoTime> in_flight;
  const ScopedLine line(rig, [&](std::uint64_t index, MonoTime at) {
    if (const auto sent = in_flight.extract(index)) out.heartbeats.push_back(at - sent.mapped());
  });
  const MonoTime start = on_rig(rig, [&] {
    rig.send_snapshot(bytes, [outcome, &clock = rig.clock()](bool delivered) {
      *outcome = {clock.now(), delivered};
    });
    return rig.clock().now();
  });
  std::uint64_t beats = 0;
  MonoTime due = start;
  const auto beat_until_done = [&] {
    if (const MonoTime now = rig.clock().now(); now >= due) {
      due = now + kHeartbeatEvery;
      in_flight[++beats] = now;
      line.send(Channel::kMessage, beats, 0);
    }
    return outcome->ended.has_value();
  };
  // The transport itself gives up a transfer that makes no progress.
  TRUSS_TRY(rig.wait_until(beat_until_done, kUnlimitedWait));
  TRUSS_ASSIGN(const bool complete, rig.wait_until([&] { return in_flight.empty(); }, kStallLimit));
  TRUSS_TRY(rig.status());
  if (!outcome->delivered) return link_failure(rig, "a snapshot transfer failed");
  if (!complete) return link_failure(rig, "heartbeats were lost during a snapshot transfer");
  out.took = *outcome->ended - start;
  return out;
}

Result<> check_large_packets(RemoteTarget& rig) {
  constexpr std::size_t kLargerThanJumboFrame = 10'000;
  const Channel channel = rig.carries(Channel::kMsgApp) ? Channel::kMsgApp : Channel::kPipeline;
  bool arrived = false;
  const ScopedLine line(rig, [&](std::uint64_t, MonoTime) { arrived = true; });
  on_executor(rig.executor(), [&] { line.send(channel, 0, kLargerThanJumboFrame); });
  TRUSS_ASSIGN(const bool passed,
               rig.wait_until([&] { return arrived; }, 2 * control::kConnectLimit));
  if (passed) return {};
  TRUSS_TRY(rig.usage());  // Small packets must still arrive.
  return link_failure(rig,
                      "the link drops large packets: small ones arrive, but a message of 10 kB "
                      "does not; check the MTU");
}

}  // namespace truss::peertool
