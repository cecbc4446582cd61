#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "truss/cluster/member.h"
#include "truss/raft/types.h"

/// The rules by which a starting member and the tools read the membership from a log.
namespace truss::cluster {

/// Members by ID. The value is true for a learner.
using MemberIds = std::map<std::uint64_t, bool>;

MemberIds member_ids(const std::vector<Member>& members);
MemberIds member_ids(const raft::ConfState& conf);
/// Returns the voters and learners among `members`, in the same order.
raft::ConfState conf_state_of(const std::vector<Member>& members);

/// Adds, promotes or removes the member that `change` names. Unlike a running member, this function
/// accepts every change.
void replay_change(const raft::ConfChange& change, MemberIds& members);

/// Returns the first entries of a new cluster's log: one addition for each member, in term 1.
std::vector<raft::Entry> founding_entries(const std::vector<Member>& members);

/// Whether every entry from 1 to `index` is a membership change. A snapshot at such an index comes
/// from a restore, so the database holds keys that no entry has.
/// \param changes  the log's membership changes in ascending order, each with a field `index`
template <class Change>
bool has_only_changes_through(const std::vector<Change>& changes, raft::Index index) {
  const std::uint64_t count = index.value();
  return count > 0 && count <= changes.size() && changes[count - 1].index == index;
}

}  // namespace truss::cluster
