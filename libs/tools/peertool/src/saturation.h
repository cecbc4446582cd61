#pragma once

#include <cstdint>
#include <functional>

#include "truss/peertool/report.h"
#include "truss/peertool/rig.h"

namespace truss::peertool {

/// A leader has at most this many messages and bytes in flight to a follower.
inline constexpr std::size_t kRaftWindowMessages = 2048;
inline constexpr std::size_t kRaftWindowBytes = 32U << 20;
/// A load ends if nothing arrives for this long.
inline constexpr Duration kStallLimit = std::chrono::seconds(25);
inline constexpr int kMaxSaturationIntervals = 4;
/// Messages arrive in batches, so a shorter interval would measure one batch or one pause.
inline constexpr Duration kMinSaturation = std::chrono::milliseconds(200);

struct SaturationPlan {
  Channel channel = Channel::kMessage;
  std::size_t payload_bytes = 0;
  Duration warm_up{};
  Duration duration{};  ///< the shortest interval that is measured, if above kMinSaturation
  /// Receives an interval's messages per second. If it returns true, another interval follows
  /// without a pause, up to kMaxSaturationIntervals in all. May be null. Thread: the rig's.
  std::function<bool(double)> measure_again{};
};

/// The last interval of a channel at full load.
struct Saturation {
  double per_second = 0;  ///< 0 if the load stalled or was stopped
  MonoTime from{};
  Duration length{};
  std::size_t max_in_flight = 0;  ///< the transport's limit for this channel and size
  std::uint64_t lost = 0;
};

/// Finds the highest rate of a channel, and leaves no backlog. Blocks, and stops early if `go_on`
/// returns false. Thread: any but the rig's.
Saturation saturate_channel(Rig& rig, const SaturationPlan& plan,
                            const std::function<bool()>& go_on);

/// Copies the result to a row whose `message_bytes` is set.
void set_highest_rate(const Saturation& most, const Clock& clock, ChannelReport& row);

}  // namespace truss::peertool
