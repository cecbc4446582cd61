#include "remote/link_load.h"

#include <map>

#include "advice.h"
#include "drive.h"
#include "truss/tool/next.h"

// Puts load on a link of unknown speed. The "rig" is the session with the other host. Its executor
// runs all arrival callbacks, and on_rig() runs a function there and returns the result.
namespace truss::peertool {
namespace {

static_assert(kStallLimit > control::kSilenceLimit, "a lost listener must be reported as such");
constexpr Duration kUnlimitedWait = Duration::max();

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
  return fail(Code::kUnavailable, rig.subject() + ": " + what,
              tool::suggest({"tracepath", host_of(rig.subject())}));
}

}  // namespace

Result<Saturation> saturate_link(RemoteTarget& rig, const SaturationPlan& plan) {
  const Saturation out = saturate_channel(rig, plan, [&] { return rig.status().has_value(); });
  TRUSS_TRY(rig.status());
  if (out.per_second > 0) return out;
  return link_failure(rig,
                      "nothing arrived on the " + channel_name(plan.channel) + " channel for 25 s");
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
  out.from = start;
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
