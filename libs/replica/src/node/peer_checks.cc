#include "node/peer_checks.h"

#include <utility>

#include "node/policy.h"

namespace truss::replica {

bool PeerChecks::is_recorded() const {
  const MemberRecord* own = node_.membership.find(node_.self.id);
  return own != nullptr && own->incarnation == node_.self.incarnation;
}

void PeerChecks::tick() {
  std::erase_if(peers_, [this](const auto& peer) { return !node_.membership.find(peer.first); });
  for (const MemberRecord& member : node_.membership.members) {
    if (member.id == node_.self.id || node_.ticks < peers_[member.id].next_query) continue;
    peers_[member.id].next_query = UINT64_MAX;
    queries_->describe(member.url, kQueryTimeout, [this, id = member.id](auto response) {
      node_.raft_executor->post([this, id, response] { on_response(id, response); });
    });
  }
}

void PeerChecks::on_response(raft::NodeId id, const Result<std::string>& response) {
  const auto found = peers_.find(id);
  if (found == peers_.end()) return;
  Peer& peer = found->second;
  const auto description = response ? decode_description(*response) : std::nullopt;
  const std::uint64_t pause = description ? 4 * kElectionTicks : is_recorded() ? kElectionTicks : 1;
  peer.next_query = node_.ticks + pause;
  if (!description) return;
  const Membership& theirs = description->membership;
  if (theirs.origin_id == node_.membership.origin_id) {
    Result<> valid = check_own_record(theirs, node_.self.id, node_.self.incarnation);
    if (!valid) return node_.stop(std::move(valid).error());
  }
  if (description->id == id && theirs.cluster_id == node_.membership.cluster_id) {
    peer.cleared = true;
  } else if (!std::exchange(peer.reported, true)) {
    node_.logger.warn(
        "the URL of a member belongs to another node or cluster; check that all initial members "
        "were created with the same list",
        {{"node", id.value()}, {"responding-node", description->id.value()}});
  }
}

/// A node that lags may not know its leader, and so cannot ask it.
bool PeerChecks::admits(const raft::Message& message) const {
  if (is_recorded()) return true;
  if (node_.membership.find(message.from) == nullptr)
    return message.type != raft::MessageType::kVote && message.type != raft::MessageType::kPreVote;
  const auto peer = peers_.find(message.from);
  return peer != peers_.end() && peer->second.cleared;
}

}  // namespace truss::replica
