#include "truss/cluster/membership.h"

#include "truss/cluster/member_json.h"
#include "truss/raft/codec.h"

namespace truss::cluster {

/// MemberIds maps the ID of each member to whether that member is a learner.
MemberIds member_ids(const std::vector<Member>& members) {
  MemberIds ids;
  for (const Member& member : members) ids[member.id.value()] = member.is_learner;
  return ids;
}

MemberIds member_ids(const raft::ConfState& conf) {
  MemberIds ids;
  for (const raft::NodeId id : conf.voters) ids[id.value()] = false;
  for (const raft::NodeId id : conf.learners) ids[id.value()] = true;
  return ids;
}

raft::ConfState conf_state_of(const std::vector<Member>& members) {
  raft::ConfState conf;
  for (const Member& member : members) {
    (member.is_learner ? conf.learners : conf.voters).push_back(member.id);
  }
  return conf;
}

void replay_change(const raft::ConfChange& change, MemberIds& members) {
  if (change.type == raft::ConfChangeType::kRemoveNode) {
    members.erase(change.node_id.value());
  } else if (change.type != raft::ConfChangeType::kUpdateNode) {
    members[change.node_id.value()] = change.type == raft::ConfChangeType::kAddLearnerNode;
  }
}

std::vector<raft::Entry> founding_entries(const std::vector<Member>& members) {
  std::vector<raft::Entry> entries;
  for (const Member& member : members) {
    const raft::ConfChange change{0, raft::ConfChangeType::kAddNode, member.id,
                                  SharedBytes::copy(member_json(member))};
    entries.push_back({raft::Term{1}, raft::Index{entries.size() + 1}, raft::EntryType::kConfChange,
                       SharedBytes::copy(raft::encoded(change))});
  }
  return entries;
}

}  // namespace truss::cluster
