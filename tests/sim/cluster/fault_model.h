#pragma once

#include <bitset>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "truss/common/error.h"

namespace truss::simulator {

/// The classes of faults. tests/sim/cluster/README.md describes each of them.
enum class Fault : std::uint8_t {
  kKill,
  kPowerFailure,
  kClusterPowerFailure,
  kRestart,
  kOfflineRepair,
  kPause,
  kClusterPause,
  kSlowCpu,
  kClockStep,
  kPartition,
  kOneWayPartition,
  kPartialPartition,
  kLossyNetwork,
  kLargeMessageLoss,
  kSlowDisk,
  kHungWal,
  kHungDatabase,
  kIoError,
  kFullDisk,
  kStartOnFullDisk,
  kWalCorruption,
  kDatabaseCorruption,
  kLostWrite,
  kMisdirectedWrite,
  kWipe,
  kWipeWithRejoin,
  kOlderCopy,
  kReplacement,
  kPlannedRejoin,
  kOrphanedAlarm,
  kPassiveClients,
  kLastingOutage,
  kLastingPause,
  kLastingPartition,
  kLastingOneWayPartition,
  kLastingPartialPartition,
  kLastingLargeMessageLoss,
  kLastingSlowDisk,
  kLastingHungWal,
  kLastingHungDatabase,
  kLastingFullDisk,
  kFaultyBootstrap,
  kOlderCopySameLeader,
  kSlowApply,
  kShrink,
  kEtcdLeader,
  kSlowConnect,
  kUnreachableUrl,
  kVolumeRollback,
  kCount,
};
inline constexpr std::size_t kFaultCount = static_cast<std::size_t>(Fault::kCount);

/// When a class of faults takes effect.
enum class Timing : std::uint8_t {
  kRandom,   ///< at random moments of the fault phase
  kLasting,  ///< on a minority of the voters, for the whole liveness phase
  kOther,    ///< through the administrator, the clients or the start of the fault phase
};

struct FaultClass {
  Fault fault;
  std::string_view name;
  Timing timing;
  bool survived;  ///< whether the class is inside the fault model, and so drawn by default
};

std::span<const FaultClass> fault_classes();
std::string_view name_of(Fault fault);

/// The classes that the seeds of a campaign can use.
struct FaultSelection {
  std::bitset<kFaultCount> allowed;  ///< each seed draws a subset of these
  std::bitset<kFaultCount> forced;   ///< every seed uses these
  bool nearby = false;  ///< every seed has nearby peers, unlimited disks and the allowed faults
};

/// Parses a comma-separated list of `default`, `all`, `none`, `nearby` and class names. A named
/// class is forced.
Result<FaultSelection> parse_faults(std::string_view list);

}  // namespace truss::simulator
