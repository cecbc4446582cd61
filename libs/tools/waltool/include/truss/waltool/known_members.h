#pragma once

#include <string>
#include <vector>

#include "truss/cluster/membership.h"
#include "truss/waltool/data_dir.h"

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

// Up to 3.5, etcd reads the membership from the `.snap` files and the WAL, so the member list in
// the database can become wrong without any symptom. etcd 3.6 and later rely on that list.
// *Source:* etcd issues 13196, 19557, 20793.

/// The differences between the database's member list and the membership that Raft agreed on.
struct MemberDrift {
  std::vector<std::uint64_t> gone{};       ///< former members that the database still lists
  std::vector<cluster::Member> missing{};  ///< current members that the database does not list
  std::vector<std::uint64_t> promoted{};   ///< voters that the database lists as learners

  bool empty() const { return gone.empty() && missing.empty() && promoted.empty(); }
};

/// Returns only the differences that the files prove. The result is empty if the WAL has a gap
/// after its snapshot. Does no I/O.
MemberDrift member_drift(const Evidence& evidence);

/// Describes the drift in words that follow "the database", such as `still lists member
/// 8e9e05c52164694d (http://10.0.0.4:2380), which is no longer in the cluster`.
std::string drift_text(const Evidence& evidence, const MemberDrift& drift);

/// Corrects the database's member list in one transaction. The caller must hold the LogLock.
/// Returns the path of a file that holds the previous list.
/// *Errors:* kUnavailable if the database is in use; I/O. *Durability:* synced on return.
Result<std::string> correct_member_list(const Services& env, const DataDir& dir,
                                        const MemberDrift& drift);

}  // namespace truss::waltool
