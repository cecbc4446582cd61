#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/waltool/evidence.h"

/// Up to 3.5, etcd reads the membership from the `.snap` files and the WAL, so the member list in
/// the database can become wrong without any symptom. etcd 3.6 and later rely on that list.
/// *Source:* etcd issues 13196, 19557, 20793.
namespace truss::waltool {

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
