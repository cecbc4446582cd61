#pragma once

#include <vector>

#include "truss/cluster/membership.h"

namespace truss::waltool {

struct Evidence;

/// A member and its cluster, as far as damaged files reveal them. IDs, names and URLs that no file
/// has are empty.
struct KnownMembers {
  /// Only such a member may become a new cluster without the operator's decision.
  bool is_single_member() const { return has_list && peers.empty(); }
  /// Whether no other member can have replaced an entry of this one.
  bool is_sole_voter() const {
    return has_list && !removed && !self.is_learner && other_voters() == 0;
  }
  std::size_t other_voters() const;

  cluster::Member self{};
  /// Every other member that a file names, unless a newer file shows that it has left. If the
  /// member's own ID is lost, the member itself is among them.
  std::vector<cluster::Member> peers{};
  std::vector<cluster::Member> unstarted{};  ///< the voters among `peers` that have never started
  bool has_list = false;                     ///< a complete list of members has survived
  bool removed = false;                      ///< the member has been removed from its cluster
};

/// Combines the database, the `.snap` files, and the WAL's snapshot records, membership changes,
/// published names and vote. The evidence may lack any of these files. Does no I/O.
/// \param former  members of an earlier cluster that the database still lists
KnownMembers known_members(const Evidence& evidence, const cluster::MemberIds& former = {});

}  // namespace truss::waltool
