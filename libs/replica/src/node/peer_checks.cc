#include "node/peer_checks.h"

#include <utility>

#include "node/policy.h"
#include "ready_loop.h"

namespace truss::replica {

Description PeerChecks::describe_self() const {
  return {node_.self.id, node_.membership, {}, node_.self.incarnation};
}

void PeerChecks::tick() {
  const Membership& members = node_.membership;
  std::erase_if(next_query_, [&](const auto& peer) { return !members.find(peer.first); });
  if (trusted_.size() > 2 * kMaxMembers)
    std::erase_if(trusted_, [&](raft::NodeId id) { return !members.find(id); });
  for (const MemberRecord& member : members.members) {
    if (member.id == node_.self.id || node_.ticks < next_query_[member.id]) continue;
    next_query_[member.id] = UINT64_MAX;
    queries_->describe(
        member.url, encode_description(describe_self()), kQueryTimeout,
        [this, id = member.id](auto response) {
          node_.raft_executor->post([this, id, response] { on_response(id, response); });
        });
  }
}

void PeerChecks::on_response(raft::NodeId id, const Result<std::string>& response) {
  const auto description = response ? decode_description(*response) : std::nullopt;
  next_query_[id] = node_.ticks + (description ? 4 * kElectionTicks : kElectionTicks / 2);
  if (!description) return;
  meet(*description);
  if (description->id != id && is_logged(++strangers_)) {
    node_.logger.warn("another node responds at the URL of a member",
                      {{"node", id.value()}, {"responding-node", description->id.value()}});
  }
}

void PeerChecks::meet(const Description& peer) {
  if (peer.membership.origin_id == node_.membership.origin_id) {
    Result<> valid = check_own_record(peer.membership, node_.self.id, node_.self.incarnation);
    if (!valid) return node_.stop(std::move(valid).error());
  }
  if (share_history(describe_self(), peer)) {
    trusted_.insert(peer.id);
    return;
  }
  // A node of an unrelated cluster says nothing about the member with the same ID.
  if (peer.membership.cluster_id == node_.membership.cluster_id) trusted_.erase(peer.id);
  if (!is_logged(++strangers_)) return;
  node_.logger.warn(
      "ignoring a node of another cluster; it was created with another list of members, was "
      "created again after losing its directory, or was left behind by a reset",
      {{"node", peer.id.value()}});
}

}  // namespace truss::replica
