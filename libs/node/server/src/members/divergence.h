#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "truss/cluster/slots.h"
#include "truss/raft/types.h"

/// Which keys do members hold differently at one revision, and who of them is wrong? The majority
/// tells, key by key.
namespace truss::server {

struct MemberSlots {
  raft::NodeId member;
  cluster::SlotHashes found;
};
/// The slots whose hashes differ between members.
std::vector<std::uint32_t> differing_slots(const std::vector<MemberSlots>& members);

struct MemberKeys {
  raft::NodeId member;
  cluster::SlotKeys found;  ///< all of the same slots
};
/// A record that a member has stored otherwise than most.
struct WrongRecord {
  std::int64_t revision = 0;
  std::int64_t sub = 0;
  raft::NodeId right;  ///< who has it as most do
};
/// The keys that a member lacks, has alone, or holds otherwise than most members do.
struct Divergence {
  raft::NodeId member;               ///< kNoNode: no majority agrees, so any may be wrong
  std::vector<std::string> keys;     ///< their beginnings; those first that changed first
  std::vector<WrongRecord> records;  ///< of those among them that changed when they should have
};
/// \param cluster_size  how many members there are: more than half must agree on a key
std::vector<Divergence> judge_keys(const std::vector<MemberKeys>& members,
                                   std::size_t cluster_size);

}  // namespace truss::server
