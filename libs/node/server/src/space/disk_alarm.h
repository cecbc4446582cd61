#pragma once

#include <set>
#include <string>
#include <vector>

#include "members/version_poll.h"
#include "serve/proposer.h"

namespace truss::server {

/// Raises and clears the automatic NOSPACE alarms. A voter with a full disk raises its alarm if the
/// voters with free space are not a majority. Any member clears such an alarm when it sees that the
/// cause is gone, so the alarm does not depend on the member that raised it.
///
/// With `--auto-disarm`, this class also clears this member's quota alarm.
/// Lives on: space executor.
class DiskAlarm {
 public:
  struct Parts {
    ThisMember& member;
    Executor& executor;
    Proposer& proposer;
    const Alarms& alarms;
    const Quota& quota;
  };
  explicit DiskAlarm(Parts parts);

  /// Asks the other members for their disks if an alarm may have to change, and then changes it.
  void review();
  /// Whether `--auto-disarm` waits for the database to shrink.
  bool awaits_smaller_database() const;

  // These results of the last review hold only while this member's disk is full.
  /// Whether the other voters with free space form a majority.
  bool is_dispensable() const { return majority_has_space_; }
  /// Whether the voters with full disks form a majority.
  bool majority_is_full() const { return majority_is_full_; }

 private:
  void decide(const std::vector<Member>& others, const PolledVersions& responses);
  std::vector<raft::NodeId> automatic_alarms() const;
  bool is_on(raft::NodeId member) const;
  void raise();
  /// Clears the alarm of `member`, if `still_wanted` holds for the cluster's current state.
  void clear(raft::NodeId member, std::function<bool()> still_wanted);
  void cleared(raft::NodeId member);

  const Parts p_;
  ThisMember& member_;
  /// Earlier releases recorded in this file that a full disk had caused the member's alarm.
  const std::string legacy_mark_;
  bool has_legacy_mark_;
  bool polling_ = false;
  bool majority_has_space_ = false;
  bool majority_is_full_ = false;
  bool announced_ = false;
  std::set<raft::NodeId> clearing_;
};

}  // namespace truss::server
