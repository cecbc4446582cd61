#pragma once

#include <cstdint>
#include <vector>

#include "remote/remote_target.h"
#include "saturation.h"

/// Loads that adapt to a link of unknown speed, and that leave no backlog for the next measurement.
/// Each function blocks. Errors: those of RemoteTarget::status(); kUnavailable if nothing arrives.
namespace truss::peertool {

/// Calls saturate_channel() until the session ends.
Result<Saturation> saturate_link(RemoteTarget& rig, const SaturationPlan& plan);

struct Transfer {
  std::uint64_t bytes = 0;
  MonoTime from{};
  Duration took{};
  std::vector<Duration> heartbeats{};  ///< the round trips of the heartbeats during the transfer
};
/// Sends one snapshot, and heartbeats while it lasts.
Result<Transfer> transfer_snapshot(RemoteTarget& rig, std::uint64_t bytes);

/// Checks that a message of several packets arrives.
Result<> check_large_packets(RemoteTarget& rig);

}  // namespace truss::peertool
