#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/cluster/slots.h"
#include "truss/raft/types.h"

/// Finds the keys on which members differ at one revision. For each key, the majority of the voters
/// decides which members the log names. A slot is one of the fixed groups into which keys are
/// hashed.
namespace truss::server {

struct MemberSlots {
  raft::NodeId member;
  cluster::SlotHashes found;
};
/// The slots whose hashes differ between members.
std::vector<std::uint32_t> differing_slots(const std::vector<MemberSlots>& members);

struct MemberKeys {
  raft::NodeId member;
  cluster::SlotKeys found;  ///< every member reports the same slots
  bool is_voter = true;
};
/// The keys on which one member differs from the majority: missing, extra or with another value.
struct Divergence {
  raft::NodeId member;            ///< kNoNode if no majority agrees, so any member may be wrong
  std::vector<std::string> keys;  ///< the first bytes of each key, earliest change first
};
/// Compares the members' keys and returns the differences, grouped by the member that is wrong.
/// \param voters  the number of voters in the cluster; more than half of them must agree on a key
std::vector<Divergence> find_divergences(const std::vector<MemberKeys>& members,
                                         std::size_t voters);

}  // namespace truss::server
