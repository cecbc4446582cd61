#pragma once

#include <cstdint>
#include <vector>

#include "remote/remote_target.h"

/// Loads that adapt to a link of unknown speed, and that leave no backlog for the next measurement.
/// Each function blocks. Errors: those of RemoteTarget::status(); kUnavailable if nothing arrives.
namespace truss::peertool {

/// A leader has at most this many messages and bytes in flight to a follower.
inline constexpr std::size_t kRaftWindowMessages = 2048;
inline constexpr std::size_t kRaftWindowBytes = 32U << 20;

struct Saturation {
  double per_second = 0;
  std::size_t max_in_flight = 0;  ///< the transport's limit for this channel and size
  std::uint64_t lost = 0;
};
/// Finds the highest rate of a channel.
Result<Saturation> saturate_channel(RemoteTarget& rig, Channel channel, std::size_t payload_bytes,
                                    Duration warm_up, Duration duration);

struct Transfer {
  std::uint64_t bytes = 0;
  Duration took{};
  std::vector<Duration> heartbeats{};  ///< the round trips of the heartbeats during the transfer
};
/// Sends one snapshot, and heartbeats while it lasts.
Result<Transfer> transfer_snapshot(RemoteTarget& rig, std::uint64_t bytes);

/// Checks that a message of several packets arrives.
Result<> check_large_packets(RemoteTarget& rig);

}  // namespace truss::peertool
