#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "state/this_member.h"

namespace truss::server {

/// Polls the health of the other voters, sets and announces the serving state that the health
/// policy decides, and logs the start and the end of each fault. It does nothing while the member
/// has no fault and no automatic NOSPACE alarm is active.
///
/// Lives on: its own executor, which never touches a disk. on_change() may be called on any thread.
class ServingMonitor {
 public:
  /// `kv` serves the linearizable reads that show whether the member keeps up.
  ServingMonitor(ThisMember& member, Executor& executor, Kv& kv);
  ~ServingMonitor();
  ServingMonitor(const ServingMonitor&) = delete;
  ServingMonitor& operator=(const ServingMonitor&) = delete;

  /// Runs `changed` with the current state, and then with each new state. While the member is not
  /// serving, it also runs whenever is_merely_late() or is_isolated() changes.
  void on_change(std::function<void(ServingState)> changed);

 private:
  void wake();
  void tick();
  void ask(const Member& peer);
  void publish_peers();
  void review(bool caught_up = false);
  bool confirm(const HealthDecision::Clients& verdict, bool away, MonoTime now);
  void check_progress();
  void change_to(ServingState state, const ServingStatus& causes);
  void log_faults(const std::vector<ActiveFault>& faults, MonoTime now);
  void log_change(ServingState before, bool failing);

  ThisMember& member_;
  Health& health_;
  Executor& executor_;
  Kv& kv_;
  std::function<void(ServingState)> changed_;
  std::vector<ActiveFault> logged_;
  bool ticking_ = false;                      ///< tick() is scheduled
  std::set<raft::NodeId> asked_;              ///< the peers with a query in flight
  std::map<raft::NodeId, PeerHealth> peers_;  ///< the results since the polling began
  std::optional<MonoTime> change_since_;      ///< since when the policy has asked for a change
  std::optional<MonoTime> unserved_since_;    ///< since when check_progress() has tried in vain
  bool reading_ = false;                      ///< a read of check_progress() is in flight
  /// is_merely_late() and is_isolated() at the last review.
  std::pair<bool, bool> kind_of_cause_{true, false};
};

}  // namespace truss::server
