#pragma once

#include <memory>

#include "members/corruption.h"
#include "serve/maintenance_requests.h"
#include "upkeep/divergence_monitor.h"

namespace truss::server {

/// On the leader: compares the members' data from time to time, and raises the alarm CORRUPT, under
/// which nobody writes or reads, when they can't come from one history.
///
/// Lives on: upkeep executor.
class CorruptionMonitor {
 public:
  CorruptionMonitor(ThisMember& member, Executor& executor, Proposer& proposer,
                    MaintenanceRequests& maintenance, DivergenceMonitor& divergence)
      : member_(member),
        executor_(executor),
        proposer_(proposer),
        maintenance_(maintenance),
        divergence_(divergence) {}

  /// Looks, if this member leads and isn't looking already.
  void check();

 private:
  void ask_others(const mvcc::HashKv& before);
  void look_again(const mvcc::HashKv& before, std::vector<PeerHash> others);
  void judge(const mvcc::HashKv& before, const mvcc::HashKv& after,
             const std::vector<PeerHash>& others);
  void give_up(const Error& why);

  ThisMember& member_;
  Executor& executor_;
  Proposer& proposer_;
  MaintenanceRequests& maintenance_;
  DivergenceMonitor& divergence_;  ///< finds the keys
  bool busy_ = false;
};

}  // namespace truss::server
