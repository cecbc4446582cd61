#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "truss/cluster/member.h"
#include "truss/raft/types.h"

namespace truss::simulator {

/// Returns the IDs, peer URLs and roles of the members, in their order.
std::string describe_members(const std::vector<cluster::Member>& members);

/// Checks that the members agree on the member list, and that no acknowledged change is lost.
/// The checks return the violation, if any.
class MembershipCheck {
 public:
  /// A removal may take effect even if it is never acknowledged.
  void request_removal(raft::NodeId id) { may_leave_.insert(id); }
  void acknowledge_removal(raft::NodeId id) { removed_.insert(id); }
  /// Records an acknowledged addition or promotion.
  void acknowledge_member(raft::NodeId id, bool voter) { added_[id] |= voter; }

  /// Checks that all members have the same list after they have applied the same entries.
  std::optional<std::string> observe(raft::Index applied, const std::vector<cluster::Member>& list);
  /// Checks a list that is at least as new as all acknowledged changes.
  std::optional<std::string> check_current(const std::vector<cluster::Member>& list) const;

 private:
  std::map<raft::Index, std::string> lists_;
  std::map<raft::NodeId, bool> added_;  ///< true for a voter
  std::set<raft::NodeId> may_leave_;
  std::set<raft::NodeId> removed_;
};

}  // namespace truss::simulator
