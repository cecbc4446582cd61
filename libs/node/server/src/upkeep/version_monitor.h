#pragma once

#include "serve/downgrade_requests.h"
#include "upkeep/version_form.h"

namespace truss::server {

/// On the leader: raises the cluster's version to the lowest release among its servers, once all of
/// them have told theirs. A cluster without a version gets 3.0.0 while one of them is silent. While
/// the cluster is being downgraded it lowers the version instead, and ends the downgrade when every
/// server runs the target.
/// Source: etcdserver/version/monitor.go.
///
/// Lives on: upkeep executor.
class VersionMonitor {
 public:
  VersionMonitor(ThisMember& member, Executor& executor, Proposer& proposer,
                 DowngradeRequests& downgrades)
      : member_(member), executor_(executor), proposer_(proposer), downgrades_(downgrades) {}

  /// Looks, if this member leads and isn't looking already.
  void check();
  /// Likewise, and ends a downgrade if all members run the older release.
  void end_downgrade();

 private:
  void decide(const PolledVersions& others);
  void decide_downgrade(const PolledVersions& others, const Version& present);
  void settled() { busy_ = false; }
  void propose(const std::string& version, VersionForm form);

  ThisMember& member_;
  Executor& executor_;
  Proposer& proposer_;
  DowngradeRequests& downgrades_;
  bool busy_ = false;
  bool may_end_ = false;  ///< a downgrade, by the next decision
};

}  // namespace truss::server
