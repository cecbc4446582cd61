#pragma once

#include <cstdint>
#include <string>

#include "fault_model.h"
#include "trace.h"

namespace truss::simulator {

struct Outcome {
  std::string failure;  ///< the check that failed and why; empty if the seed passed
  Statistics statistics;
};

/// Runs one seed. The outcome and the timeline depend only on `seed` and `faults`. A run has three
/// phases, and the clients work through all of them:
///
/// 1. Faults begin and end at random, while the administrator changes the membership.
/// 2. A minority of the voters stays broken. The others must serve, and all clients must progress.
/// 3. All faults end. Every member must serve, all leases must expire, and the hashes must match.
///
/// In a run without faults, the load of ServiceCheck replaces the first two phases.
///
/// The safety checks cover the whole run. `progress`, if given, follows the statistics during the
/// run, so that they survive a crash.
Outcome simulate(std::uint64_t seed, const FaultSelection& faults, TraceSink sink = nullptr,
                 Statistics* progress = nullptr);

}  // namespace truss::simulator
