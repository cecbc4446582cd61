#include "membership_check.h"

#include <algorithm>

namespace truss::simulator {

std::string describe_members(const std::vector<cluster::Member>& members) {
  std::string out;
  for (const cluster::Member& member : members) {
    out += (out.empty() ? "" : ", ") + cluster::id_text(member.id) + " at " +
           member.peer_urls.front() + (member.is_learner ? " (learner)" : "");
  }
  return "[" + out + "]";
}

std::optional<std::string> MembershipCheck::observe(raft::Index applied,
                                                    const std::vector<cluster::Member>& list) {
  const std::string own = describe_members(list);
  const std::string& first = lists_.try_emplace(applied, own).first->second;
  if (own == first) return std::nullopt;
  return "the member list after entry " + std::to_string(applied.value()) + " is both " + first +
         " and " + own;
}

std::optional<std::string> MembershipCheck::check_current(
    const std::vector<cluster::Member>& list) const {
  const auto lost = [&](const std::string& change, raft::NodeId id) {
    return "the " + change + " of " + cluster::id_text(id) +
           " was acknowledged, but the members are " + describe_members(list);
  };
  for (const cluster::Member& member : list) {
    if (removed_.contains(member.id)) return lost("removal", member.id);
  }
  for (const auto& [id, voter] : added_) {
    const auto member = std::ranges::find(list, id, &cluster::Member::id);
    if (member == list.end() && !may_leave_.contains(id)) return lost("addition", id);
    if (member != list.end() && voter && member->is_learner) return lost("promotion", id);
  }
  return std::nullopt;
}

}  // namespace truss::simulator
