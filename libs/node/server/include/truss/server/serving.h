#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "truss/cluster/condition.h"
#include "truss/common/clock.h"
#include "truss/raft/types.h"

namespace truss::server {

using cluster::Condition;

/// A local cause that can keep a member from doing its job. Causes come before their effects, so
/// the first of several faults is the one to fix.
enum class Fault : std::uint8_t {
  kDivergence,
  kDeletedWal,
  kCorruption,
  kRecovery,
  kDiskFull,
  kSlowWal,
  kSlowDatabase,
  kCpuStarved,
  kSlowLink,
  kApplyBacklog,
};

inline constexpr std::array kFaults = {Fault::kDivergence,   Fault::kDeletedWal, Fault::kCorruption,
                                       Fault::kRecovery,     Fault::kDiskFull,   Fault::kSlowWal,
                                       Fault::kSlowDatabase, Fault::kCpuStarved, Fault::kSlowLink,
                                       Fault::kApplyBacklog};

/// Whether the fault is a matter of degree, which the peers can share to a lesser extent.
constexpr bool is_delay_fault(Fault fault) { return fault >= Fault::kSlowWal; }

/// The figures behind a report of a fault.
struct FaultDetails {
  Duration delay{};                   ///< how long the operation took, or has waited so far
  raft::NodeId peer = raft::kNoNode;  ///< the other end of a slow link
  std::string detail{};               ///< other facts, as a phrase: `/data has 0 bytes free`
};

/// A fault that the member has now, or had too recently to be trusted again.
struct ActiveFault {
  Fault fault = Fault::kCorruption;
  Condition condition = Condition::kDegraded;
  FaultDetails evidence{};  ///< of the worst report since the fault began
  MonoTime since{};
};

/// What a member does with its clients.
enum class ServingState : std::uint8_t {
  kServing,     ///< the member has no fault
  kDegraded,    ///< the member has a fault, but keeps its clients
  kNotServing,  ///< the member turns clients away
};

/// The serving state and its causes.
struct ServingStatus {
  ServingState state = ServingState::kServing;
  std::vector<ActiveFault> faults;  ///< in the order of `Fault`
};

/// Whether the member can still respond correctly, although late: all its failing faults are
/// delays.
bool is_merely_late(const ServingStatus& status);
/// Whether the member's data has been proved to differ from the majority's.
bool is_isolated(const ServingStatus& status);
/// Whether health checks must fail: the member turns clients away, or can never store a write.
bool is_unhealthy(const ServingStatus& status);
/// The name of a fault in metrics and log fields, such as `slow_wal`.
std::string_view fault_name(Fault fault);
/// The name of a state in metrics and log fields, such as `not_serving`.
std::string_view state_name(ServingState state);
/// A phrase that names the fault and its figures, such as `slow WAL sync (took 500ms)`.
std::string describe(const ActiveFault& fault);
/// The phrases of all faults, separated by semicolons. Empty if there is no fault.
std::string describe(const ServingStatus& status);

}  // namespace truss::server
