#include "node/peer_checks.h"

#include <utility>

#include "node/directory.h"
#include "node/policy.h"
#include "ready_loop.h"

namespace truss::replica {

void PeerChecks::tick() {
  const Membership& members = node_.membership;
  std::erase_if(next_query_, [&](const auto& peer) { return !members.find(peer.first); });
  if (trusted_.size() > 2 * kMaxMembers)
    std::erase_if(trusted_, [&](const auto& peer) { return !members.find(peer.first); });
  for (const MemberRecord& member : members.members) {
    if (member.id == node_.self.id || node_.ticks < next_query_[member.id]) continue;
    next_query_[member.id] = kAsking;
    Description query = node_.describe();
    query.addressee = member.id;
    queries_->describe(
        member.url, encode_description(query), kQueryTimeout,
        [this, id = member.id](auto response) {
          node_.raft_executor->post([this, id, response] { on_response(id, response); });
        });
  }
}

void PeerChecks::ask_soon() {
  for (auto& [id, tick] : next_query_) {
    if (tick != kAsking) tick = 0;
  }
}

void PeerChecks::on_response(raft::NodeId id, const Result<std::string>& response) {
  const auto description = response ? decode_description(*response) : std::nullopt;
  next_query_[id] = node_.ticks + (description ? kElectionTicks : kElectionTicks / 2);
  if (!description || description->resetting) return;
  // The URL of a member that has never started may be a mistake, and belong to any cluster.
  const MemberRecord* member = node_.membership.find(id);
  if (description->id == id || (member && member->incarnation != 0)) meet(*description);
  if (description->id != id && is_logged(++strangers_)) {
    node_.logger.warn("another node responds at the URL of a member",
                      {{"node", id.value()}, {"responding-node", description->id.value()}});
  }
}

void PeerChecks::meet(const Description& peer) {
  const Description self = node_.describe();
  if (Result<> standing = check_standing(self, peer); !standing) {
    if (const Result<> saved = save_dismissal(node_.files, node_.options.dir, peer); !saved) {
      node_.logger.error("cannot record that a peer has stopped this node; do not restart it",
                         {{"error", saved.error().message}});
    }
    return node_.stop(std::move(standing).error());
  }
  if (share_history(self, peer)) {
    trusted_[peer.id] = peer.incarnation;
    return;
  }
  // Another directory with the same ID says nothing about the trusted one.
  if (trusts(peer.id) && trusted_[peer.id] == peer.incarnation) trusted_.erase(peer.id);
  if (!is_logged(++strangers_)) return;
  node_.logger.warn(
      "ignoring a node of another cluster; it was created with another list of members, was "
      "created again after losing its directory, or was left behind by a reset",
      {{"node", peer.id.value()}});
}

}  // namespace truss::replica
