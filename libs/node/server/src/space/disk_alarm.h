#pragma once

#include <set>
#include <string>
#include <vector>

#include "serve/proposer.h"

namespace truss::server {

/// Raises and clears the automatic NOSPACE alarms. A voter raises its own alarm when the health
/// policy asks for it. Any member clears such an alarm when it sees that the cause is gone, so the
/// alarm does not depend on the member that raised it.
///
/// With `--auto-disarm`, this class also clears this member's quota alarm.
/// Lives on: space executor.
class DiskAlarm {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    Proposer& proposer;
    const Alarms& alarms;
    const Quota& quota;
  };
  explicit DiskAlarm(Dependencies dependencies);

  /// Raises and clears alarms. Returns false if that has to wait for the responses of the peers.
  bool review();
  /// Whether `--auto-disarm` waits for the database to shrink.
  bool awaits_smaller_database() const;
  /// Whether any member has a NOSPACE alarm because of its quota.
  bool has_quota_alarm() const;
  /// Returns the other members whose quota alarms this member may not clear.
  std::vector<raft::NodeId> peers_with_quota_alarm() const;
  /// Whether `member` has a NOSPACE alarm of any cause. Thread: any.
  bool is_on(raft::NodeId member) const;

 private:
  std::vector<raft::NodeId> automatic_alarms() const;
  void raise();
  /// Clears the alarm of `member`, if `still_wanted` holds for the cluster's current state.
  void clear(raft::NodeId member, std::function<bool()> still_wanted);
  void cleared(raft::NodeId member);

  const Dependencies p_;
  ThisMember& member_;
  /// Earlier releases recorded in this file that a full disk had caused the member's alarm.
  const std::string legacy_mark_;
  bool has_legacy_mark_;
  std::vector<raft::NodeId> active_;  ///< the automatic alarms at the previous review
  bool was_needed_ = false;           ///< whether the previous review asked for this member's alarm
  bool announced_ = false;            ///< the warning about raising the alarm was logged
  std::set<raft::NodeId> clearing_;   ///< the members whose alarms are being cleared
};

}  // namespace truss::server
