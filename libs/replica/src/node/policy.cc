#include "node/policy.h"

#include <algorithm>

#include "truss/wal/sync_record.h"

namespace truss::replica {
namespace {

MemberRecord* record_of(Membership& membership, raft::NodeId id) {
  const auto found = std::ranges::find(membership.members, id, &MemberRecord::id);
  return found == membership.members.end() ? nullptr : &*found;
}

Result<> plan_addition(Membership& next, const MemberRecord& added) {
  const auto conflict = [&](const std::string& why) {
    return fail(Code::kAlreadyExists, "cannot add " + node_name(added.id) + ": " + why);
  };
  if (next.was_removed(added.id)) return conflict("it was removed; choose a new ID");
  if (MemberRecord* known = record_of(next, added.id)) {
    if (known->url != added.url)
      return conflict("it is a member at " + known->url + "; choose a new ID");
    if (added.learner && !known->learner)
      return conflict("it is a voter, and cannot become a learner");
    known->joining = known->learner && !added.learner;
    return {};
  }
  if (const auto other = std::ranges::find(next.members, added.url, &MemberRecord::url);
      other != next.members.end()) {
    return conflict(node_name(other->id) + " has the URL " + added.url +
                    "; remove that node first");
  }
  if (next.members.size() == kMaxMembers) {
    return fail(Code::kFailedPrecondition, "cannot add " + node_name(added.id) +
                                               ": a cluster can have at most " +
                                               std::to_string(kMaxMembers) + " members");
  }
  next.members.push_back({added.id, added.url, true, !added.learner, 0});
  std::ranges::sort(next.members, {}, &MemberRecord::id);
  return {};
}

/// A leader that removed itself could stop before the others learn that the change is committed.
Result<> plan_removal(Membership& next, raft::NodeId id, raft::NodeId leader) {
  const std::string failure = "cannot remove " + node_name(id) + ": ";
  if (next.was_removed(id)) return {};
  if (next.find(id) == nullptr) return fail(Code::kNotFound, failure + "it is not a member");
  if (next.conf_state().voters == std::vector{id})
    return fail(Code::kFailedPrecondition, failure + "it is the only voter");
  if (id == leader)
    return fail(Code::kUnavailable, failure + "it has just become the leader; try again");
  next.remove(id);
  return {};
}

Result<> plan_own_change(Membership& next, const ChangeRequest& request) {
  TRUSS_TRY(check_own_record(next, request.member.id, request.member.incarnation));
  MemberRecord* member = record_of(next, request.member.id);
  if (member == nullptr)
    return fail(Code::kNotFound, node_name(request.member.id) + " is not a member");
  member->incarnation = request.member.incarnation;
  if (request.kind == ChangeRequest::Kind::kPromote && member->joining)
    member->learner = member->joining = false;
  return {};
}

/// Whether `membership` knows no other directory for the node.
bool allows(const Membership& membership, raft::NodeId id, std::uint64_t incarnation) {
  const MemberRecord* known = membership.find(id);
  return known == nullptr || known->incarnation == 0 || incarnation == 0 ||
         known->incarnation == incarnation;
}

bool agree_on_incarnations(const Description& a, const Description& b) {
  return allows(a.membership, b.id, b.incarnation) && allows(b.membership, a.id, a.incarnation) &&
         std::ranges::all_of(a.membership.members, [&](const MemberRecord& member) {
           return allows(b.membership, member.id, member.incarnation);
         });
}

/// Returns the reset of the own cluster from which the peer's descends, or null. The reset of a
/// node that had been removed, or had been created again, says nothing about the own cluster.
const ResetRecord* superseding_reset(const Membership& theirs, const Membership& own) {
  const auto reset =
      std::ranges::find(theirs.resets, own.cluster_id, &ResetRecord::former_cluster_id);
  if (reset == theirs.resets.end() || own.was_removed(reset->survivor)) return nullptr;
  return allows(own, reset->survivor, reset->incarnation) ? &*reset : nullptr;
}

}  // namespace

std::string node_name(raft::NodeId id) { return "node " + std::to_string(id.value()); }

Result<Membership> plan_change(const Membership& current, const ChangeRequest& request,
                               raft::NodeId leader) {
  using enum ChangeRequest::Kind;
  const raft::NodeId id = request.member.id;
  Membership next = current;
  if (id == raft::kNoNode || raft::is_storage_thread(id))
    return fail(Code::kInvalidArgument,
                "the ID of " + node_name(id) + " is reserved; choose another one");
  if (request.kind == kAdd) {
    TRUSS_TRY(plan_addition(next, request.member));
  } else if (request.kind == kRemove) {
    TRUSS_TRY(plan_removal(next, id, leader));
  } else if (request.kind == kStart || request.kind == kPromote) {
    TRUSS_TRY(plan_own_change(next, request));
  } else {
    return fail(Code::kUnimplemented, "the leader does not know this kind of membership change");
  }
  return next;
}

Result<> check_quorum_after(const Membership& planned, const ChangeRequest& request,
                            const std::vector<raft::NodeId>& responsive) {
  const bool lacks_learner = request.kind == ChangeRequest::Kind::kPromote &&
                             !std::ranges::contains(responsive, request.member.id);
  if (planned.is_quorum(responsive) && !lacks_learner) return {};
  std::string missing;
  for (const raft::NodeId id : planned.conf_state().voters) {
    if (!std::ranges::contains(responsive, id))
      missing += (missing.empty() ? "" : ", ") + node_name(id);
  }
  return fail(Code::kFailedPrecondition,
              "the change to " + node_name(request.member.id) +
                  " would lose the quorum; first restart or remove the voters that are down or "
                  "lagging: " +
                  missing);
}

Result<> check_own_record(const Membership& membership, raft::NodeId id,
                          std::uint64_t incarnation) {
  if (membership.was_removed(id)) {
    return fail(Code::kNotFound,
                node_name(id) +
                    " was removed from its cluster; to use the machine again, join with "
                    "a new ID and an empty directory");
  }
  if (allows(membership, id, incarnation)) return {};
  return fail(Code::kCorruption, node_name(id) +
                                     " has already run in another directory, with other votes and "
                                     "entries; keep only the original "
                                     "directories, or remove the node and join with a new ID");
}

bool share_history(const Description& a, const Description& b) {
  return a.membership.cluster_id == b.membership.cluster_id && agree_on_incarnations(a, b);
}

Result<> check_standing(const Description& self, const Description& peer) {
  const Membership& own = self.membership;
  const Membership& theirs = peer.membership;
  // A member that has never started here may have joined the reset of a copy by mistake.
  const MemberRecord* known = own.find(peer.id);
  const bool is_newcomer = known != nullptr && known->incarnation == 0;
  const ResetRecord* reset = superseding_reset(theirs, own);
  if (reset != nullptr && (!is_newcomer || reset->survivor == peer.id)) {
    return fail(Code::kNotFound, node_name(self.id) +
                                     " was removed by the reset of its cluster, as " +
                                     node_name(peer.id) +
                                     " reports; keep this directory if it may have later writes, "
                                     "and join with a new ID and another directory");
  }
  if (theirs.cluster_id != own.cluster_id || !allows(own, peer.id, peer.incarnation)) return {};
  if (theirs.was_removed(self.id) && !agree_on_incarnations(self, peer)) return {};
  return check_own_record(theirs, self.id, self.incarnation);
}

Result<> check_reset(const Description& self, const std::vector<Description>& peers) {
  const auto refuse = [&](const std::string& why) {
    return fail(Code::kFailedPrecondition,
                "cannot reset the members of " + node_name(self.id) + ": " + why);
  };
  std::vector<raft::NodeId> running{self.id};
  const Description* newest = &self;
  for (const Description& peer : peers) {
    if (superseding_reset(peer.membership, self.membership) != nullptr)
      return refuse(node_name(peer.id) + " has already been reset; join its cluster with a new ID");
    if (peer.resetting && share_history(self, peer))
      return refuse(node_name(peer.id) +
                    " is being reset too; start one node, and reset the other");
    const Result<> standing = check_standing(self, peer);
    if (!standing && standing.error().code == Code::kCorruption)
      return refuse(standing.error().message);
    if (!share_history(self, peer) || std::ranges::contains(running, peer.id)) continue;
    running.push_back(peer.id);
    if (wal::is_behind(newest->last_entry, peer.last_entry)) newest = &peer;
  }
  if (running.size() > 1 && newest->membership.is_quorum(running))
    return refuse(
        "enough members are running for a quorum; start this node, and remove the lost ones");
  if (newest == &self) return {};
  return refuse(node_name(newest->id) + " has a newer log; reset that node instead");
}

Membership plan_reset(Membership current, const MemberRecord& self, std::uint64_t cluster_id,
                      bool was_removed) {
  if (!was_removed) current.resets.push_back({current.cluster_id, self.id, self.incarnation});
  if (current.resets.size() > kMaxResets) current.resets.erase(current.resets.begin());
  std::erase_if(current.members, [&](const MemberRecord& member) { return member.id == self.id; });
  std::erase(current.removed, self.id);
  while (!current.members.empty()) current.remove(current.members.front().id);
  current.members = {self};
  current.cluster_id = cluster_id;
  return current;
}

}  // namespace truss::replica
