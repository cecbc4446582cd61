#pragma once

#include <array>
#include <optional>
#include <vector>

#include "truss/server/serving.h"

/// The health policy: one pure function decides from the measurements of a member and its peers
/// whether the member should lead, serve clients and admit writes.
namespace truss::server {

/// What another voter last said about itself. An etcd member counts as healthy as long as it
/// responds.
struct PeerHealth {
  raft::NodeId id;
  bool known = false;  ///< a query has been answered or has failed
  bool reachable = false;
  Condition condition = Condition::kHealthy;
  bool disk_full = false;
  Duration delay{};  ///< its HealthInputs::delay
};

/// The input of the policy.
struct HealthInputs {
  raft::NodeId self;
  Duration heartbeat{};
  Duration election_timeout{};
  Duration request_timeout{};
  bool may_turn_away = true;

  std::array<Condition, kFaults.size()> faults{};  ///< in `Fault` order, with cooldowns
  bool disk_full = false;                          ///< at this moment, without a cooldown
  Duration delay{};          ///< the longest recent delay, whether or not it amounted to a fault
  Duration present_delay{};  ///< the longest delay of the latest measurements
  Duration cpu_wait{};       ///< the longest recent wait of the raft thread for the CPU
  int handovers = 0;         ///< how often this member has recently given up leadership
  bool turns_away = false;
  bool caught_up = false;  ///< a linearizable read has just completed quickly
  Duration read_wait{};    ///< for how long the member has tried to complete such a read

  std::size_t voters = 0;           ///< of the whole cluster; 0 while the peers are not polled
  std::vector<PeerHealth> peers{};  ///< the other voters

  Condition of(Fault fault) const { return faults.at(static_cast<std::size_t>(fault)); }
  bool has(Fault fault) const { return of(fault) != Condition::kHealthy; }
};

/// The output of the policy.
struct HealthDecision {
  struct Leadership {
    bool yields = false;  ///< the member should leave leadership to one of `successors`
    std::vector<PeerHealth> successors{};  ///< the voters that are clearly better off
    Duration wait{};                       ///< how long `yields` must last before the handover
    Duration longest_ack{};                ///< a successor must acknowledge entries this quickly
    bool needs_quorum = false;             ///< the other voters must be a quorum by themselves
  };
  struct Clients {
    bool turn_away = false;
    Duration wait{};  ///< how long a change of `turn_away` must last before it takes effect
  };
  struct Writes {
    /// Whether the other voters with disk space form a majority; nullopt if not known yet. If they
    /// do, the puts of a full member wait for its clients to move. Otherwise they are rejected.
    std::optional<bool> others_have_space{};
    bool dispensable = false;       ///< this member is full, and the quorum does not need it
    bool majority_is_full = false;  ///< this member is full, and so is a majority of the voters
    /// The voters whose disks justify a NOSPACE alarm; nullopt if not known yet.
    std::optional<std::vector<raft::NodeId>> alarms{};
    bool all_reachable = false;  ///< `alarms` does not depend on a failed query
  };

  Condition condition = Condition::kHealthy;  ///< what the member tells its peers
  Leadership leadership{};
  Clients clients{};
  Writes writes{};
};

/// The cooldown after a first occurrence of a fault, in election timeouts. See Health.
inline constexpr int kCooldownTimeouts = 3;

/// Whether requests to this member fail, so that its clients lose nothing by being turned away.
bool fails_requests(const HealthInputs& facts);
HealthDecision decide_health(const HealthInputs& facts);
/// Returns the longest cooldown that `fault` may have.
Duration longest_cooldown(const HealthInputs& facts, Fault fault);

}  // namespace truss::server
