#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "simulation.h"

namespace truss::simulator {

struct CampaignOptions {
  std::uint64_t first_seed = 1;
  std::uint64_t seeds = 100;
  std::uint64_t jobs = 1;
  FaultSelection faults;
  bool keep_going = false;  ///< continue after a seed has failed
  bool trace = false;       ///< print the timelines on stdout
};

struct CampaignResult {
  std::uint64_t seeds = 0;
  std::map<std::uint64_t, std::string> failures;  ///< by seed
  Statistics statistics;
  double cpu_seconds = 0;
  std::uint64_t peak_memory_bytes = 0;  ///< of the largest process
};

/// Runs the seeds in child processes, so that a failed assertion, a crash or an endless loop in a
/// member is the failure of one seed. All seeds below a failing seed finish, so the lowest failing
/// seed does not depend on the number of jobs. Errors: the kernel's, if it cannot create a process
/// or print the timeline.
Result<CampaignResult> run_campaign(const CampaignOptions& options);

}  // namespace truss::simulator
