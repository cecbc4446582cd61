#include "fault_model.h"

#include <algorithm>

namespace truss::simulator {
namespace {

constexpr bool kSurvived = true;
constexpr bool kOutside = false;

/// To move a class into the fault model, change kOutside to kSurvived.
constexpr FaultClass kClasses[] = {
    {Fault::kKill, "kill", Timing::kRandom, kSurvived},
    {Fault::kPowerFailure, "power-failure", Timing::kRandom, kSurvived},
    {Fault::kClusterPowerFailure, "cluster-power-failure", Timing::kRandom, kSurvived},
    {Fault::kRestart, "restart", Timing::kRandom, kSurvived},
    {Fault::kOfflineRepair, "offline-repair", Timing::kRandom, kSurvived},
    {Fault::kPause, "pause", Timing::kRandom, kSurvived},
    {Fault::kClusterPause, "cluster-pause", Timing::kRandom, kSurvived},
    {Fault::kSlowCpu, "slow-cpu", Timing::kRandom, kSurvived},
    {Fault::kClockStep, "clock-step", Timing::kRandom, kSurvived},
    {Fault::kPartition, "partition", Timing::kRandom, kSurvived},
    {Fault::kOneWayPartition, "one-way-partition", Timing::kRandom, kSurvived},
    {Fault::kPartialPartition, "partial-partition", Timing::kRandom, kSurvived},
    {Fault::kLossyNetwork, "lossy-network", Timing::kRandom, kSurvived},
    {Fault::kLargeMessageLoss, "large-message-loss", Timing::kRandom, kSurvived},
    {Fault::kSlowDisk, "slow-disk", Timing::kRandom, kSurvived},
    {Fault::kHungWal, "hung-wal", Timing::kRandom, kSurvived},
    {Fault::kHungDatabase, "hung-database", Timing::kRandom, kSurvived},
    {Fault::kIoError, "io-error", Timing::kRandom, kSurvived},
    {Fault::kFullDisk, "full-disk", Timing::kRandom, kSurvived},
    {Fault::kStartOnFullDisk, "start-on-full-disk", Timing::kRandom, kSurvived},
    {Fault::kWalCorruption, "wal-corruption", Timing::kRandom, kSurvived},
    {Fault::kDatabaseCorruption, "database-corruption", Timing::kRandom, kSurvived},
    {Fault::kLostWrite, "lost-write", Timing::kRandom, kSurvived},
    {Fault::kMisdirectedWrite, "misdirected-write", Timing::kRandom, kSurvived},
    {Fault::kWipe, "wipe", Timing::kRandom, kSurvived},
    {Fault::kWipeWithRejoin, "wipe-with-rejoin", Timing::kRandom, kSurvived},
    {Fault::kOlderCopy, "older-copy", Timing::kRandom, kOutside},
    {Fault::kReplacement, "replacement", Timing::kOther, kSurvived},
    {Fault::kPlannedRejoin, "planned-rejoin", Timing::kOther, kSurvived},
    {Fault::kOrphanedAlarm, "orphaned-alarm", Timing::kOther, kSurvived},
    {Fault::kPassiveClients, "passive-clients", Timing::kOther, kSurvived},
    {Fault::kLastingOutage, "lasting-outage", Timing::kLasting, kSurvived},
    {Fault::kLastingPause, "lasting-pause", Timing::kLasting, kSurvived},
    {Fault::kLastingPartition, "lasting-partition", Timing::kLasting, kSurvived},
    {Fault::kLastingOneWayPartition, "lasting-one-way-partition", Timing::kLasting, kSurvived},
    {Fault::kLastingPartialPartition, "lasting-partial-partition", Timing::kLasting, kSurvived},
    {Fault::kLastingLargeMessageLoss, "lasting-large-message-loss", Timing::kLasting, kSurvived},
    {Fault::kLastingSlowDisk, "lasting-slow-disk", Timing::kLasting, kSurvived},
    {Fault::kLastingHungWal, "lasting-hung-wal", Timing::kLasting, kSurvived},
    {Fault::kLastingHungDatabase, "lasting-hung-database", Timing::kLasting, kSurvived},
    {Fault::kLastingFullDisk, "lasting-full-disk", Timing::kLasting, kSurvived},
    {Fault::kFaultyBootstrap, "faulty-bootstrap", Timing::kOther, kSurvived},
    {Fault::kOlderCopySameLeader, "older-copy-same-leader", Timing::kOther, kSurvived},
    {Fault::kSlowApply, "slow-apply", Timing::kRandom, kSurvived},
    {Fault::kShrink, "shrink", Timing::kOther, kSurvived},
    {Fault::kEtcdLeader, "etcd-leader", Timing::kOther, kSurvived},
    {Fault::kSlowConnect, "slow-connect", Timing::kRandom, kSurvived},
    {Fault::kUnreachableUrl, "unreachable-url", Timing::kRandom, kSurvived},
    {Fault::kVolumeRollback, "volume-rollback", Timing::kOther, kSurvived},
};
static_assert(std::size(kClasses) == kFaultCount);
static_assert(std::ranges::is_sorted(kClasses, {}, &FaultClass::fault));

}  // namespace

std::span<const FaultClass> fault_classes() { return kClasses; }

std::string_view name_of(Fault fault) { return kClasses[static_cast<std::size_t>(fault)].name; }

Result<FaultSelection> parse_faults(std::string_view list) {
  FaultSelection selection;
  for (std::size_t at = 0; at <= list.size();) {
    const std::string_view word = list.substr(at, list.find(',', at) - at);
    at += word.size() + 1;
    if (word == "nearby") selection.nearby = true;
    bool known = word == "none" || word == "nearby";
    for (std::size_t i = 0; i < kFaultCount; ++i) {
      const bool named = word == kClasses[i].name;
      if (!named && word != "all" && !(word == "default" && kClasses[i].survived)) continue;
      known = true;
      selection.allowed.set(i);
      if (named) selection.forced.set(i);
    }
    if (!known) {
      return fail(Code::kInvalidArgument, "--faults: unknown class \"" + std::string(word) +
                                              "\"; --list-faults prints the classes");
    }
  }
  return selection;
}

}  // namespace truss::simulator
