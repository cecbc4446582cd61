#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "truss/extensions/divergence.h"

/// Decides from one comparison of whole members which of them are proved to differ. Two members
/// differ if their keys differ at one revision, or if they cannot have reached their revisions by
/// applying the same log. They are identical if they have the same keys and do not differ. Missing
/// evidence proves neither. All functions are pure.
namespace truss::server {

/// What one comparison has learned about a member, which may be nothing.
struct MemberData {
  raft::NodeId member;
  bool is_voter = true;
  std::optional<extensions::DataReport> report{};  ///< etcd and release 0.9.0 send none
  std::vector<std::uint32_t> slots{};  ///< the hashes at the compared revision; empty if unknown
};

struct MajorityVerdict {
  /// The members that are identical to a majority of the voters.
  std::vector<raft::NodeId> agreeing;
  /// The members that differ from each voter of an identical majority.
  std::vector<raft::NodeId> differing;
  /// No majority of the voters can be identical. That takes evidence from every voter.
  bool is_split = false;
};

/// `members` must list the whole cluster, including the members that have not responded.
MajorityVerdict judge_members(const std::vector<MemberData>& members);

/// Returns nullopt unless the reports show that two voters count revisions differently. Some voters
/// may then never reach the leader's revision, so the result is the highest revision that a
/// majority has reached, if that is known.
std::optional<std::int64_t> revision_of_majority(const std::vector<MemberData>& members);

}  // namespace truss::server
