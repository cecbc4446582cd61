#pragma once

#include <array>
#include <optional>
#include <string>

#include "dice.h"
#include "disk_queue.h"
#include "fault_model.h"
#include "truss/server/config.h"

namespace truss::simulator {

/// What a key-value client can do in one step.
enum class Action : std::uint8_t {
  kPut,
  kDelete,
  kTxn,
  kRange,
  kBurst,
  kCompact,
  kDefragment,
  kMoveLeader,
  kCount,
};

/// The surroundings of one host.
struct Site {
  Duration round_trip{};  ///< between two hosts, the longer of their round trips applies
  DiskSpeed disk{};
};

/// What the clients send in a run without faults, beside a light load on every voter.
struct Load {
  struct Puts {
    int count = 0;
    int bytes = 0;  ///< of each value
  };

  Duration duration{};
  Puts per_second{};
  Puts burst{};    ///< sent all at once, twice in a run
  int leases = 0;  ///< kept alive by one client
};

/// Everything that a seed decides before the run begins.
struct Configuration {
  int voters = 3;
  int initial_members = 3;  ///< the administrator adds the other voters before any fault
  int learners = 0;
  int membership_changes = 0;
  bool attended = false;  ///< whether the administrator repairs members with corrupt files
  server::Config member;  ///< the settings that all members share
  std::uint64_t disk_bytes = 0;
  Duration disk_latency{};
  Duration network_latency{};
  std::array<Site, 5> sites{};  ///< of the hosts in their order; further hosts reuse them
  std::optional<Load> load;     ///< set only in a run without faults

  int keys = 0;
  int kv_clients = 0;
  int lease_clients = 0;
  int watch_clients = 0;
  Duration think_time{};  ///< the longest pause between two steps of a key-value client
  int large_value_odds = 0;
  int cancel_odds = 0;
  std::array<int, static_cast<std::size_t>(Action::kCount)> action_weights{};

  Duration fault_phase{};
  Duration fault_interval{};                     ///< the longest time between two faults
  std::array<int, kFaultCount> fault_weights{};  ///< 0 if the class is off

  bool uses(Fault fault) const { return fault_weights[static_cast<std::size_t>(fault)] > 0; }
  Duration election_timeout() const { return member.election_timeout; }
  /// Returns several lines for the start of a trace.
  std::string describe() const;
};

Configuration draw_configuration(Dice dice, const FaultSelection& faults);

}  // namespace truss::simulator
