#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/common/process.h"
#include "truss/tool/names.h"
#include "truss/waltool/evidence.h"

/// Up to 3.5 etcd takes its members from `.snap` and log, and the list in the db may go wrong
/// unnoticed. From 3.6 on it believes that list. *Source:* etcd issues 13196, 19557, 20793.
namespace truss::waltool {

/// How the db's list differs from what raft has agreed on.
struct MemberDrift {
  std::vector<std::uint64_t> gone{};       ///< in the db, and no member any more
  std::vector<cluster::Member> missing{};  ///< members that the db lacks
  std::vector<std::uint64_t> promoted{};   ///< voters that the db has as learners

  bool empty() const { return gone.empty() && missing.empty() && promoted.empty(); }
};

/// Only what the files prove: empty where the log has a gap behind its snapshot. Pure.
MemberDrift member_drift(const Evidence& evidence);

/// `still lists member 8e9e05c52164694d (http://10.0.0.4:2380), which is gone`
std::string drift_text(const Evidence& evidence, const MemberDrift& drift);

/// Corrects the db's list in one transaction; the caller holds the LogLock. Returns the name of a
/// file that keeps the list as it was.
/// *Errors:* kUnavailable if the db is in use; I/O. *Durability:* synced.
Result<std::string> set_members_right(FileSystem& fs, tool::Names& names, Process& process,
                                      const DataDir& dir, const MemberDrift& drift);

}  // namespace truss::waltool
