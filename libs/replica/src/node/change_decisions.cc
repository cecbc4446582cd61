#include "node/change_decisions.h"

#include "node/policy.h"
#include "truss/raft/membership.h"

namespace truss::replica {
namespace {

/// Further requests get no decision, and time out.
constexpr std::size_t kMaxChangeRequests = 1024;

std::vector<raft::NodeId> members_with(const raft::Status& status, raft::Index index) {
  std::vector<raft::NodeId> ids;
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.progress.match >= index) ids.push_back(peer.progress.id);
  }
  return ids;
}

}  // namespace

void ChangeDecisions::add(const Proposal& proposal, raft::Index index) {
  const auto change = decode_change_request(proposal.body);
  if (change && requests_.size() < kMaxChangeRequests)
    requests_.push_back({proposal.call, *change, index, node_.ticks});
}

bool ChangeDecisions::decide(raft::RawNode& raft) {
  if (requests_.empty()) return false;
  // Without an obstacle, `node_.membership` includes every earlier decision in the log.
  if (raft.obstacle_to(raft::as_v2({})) != raft::ConfChangeObstacle::kNone) return false;
  const Request& request = requests_.front();
  Result<Membership> planned = plan_change(node_.membership, request.change, node_.self.id);
  if (planned && planned->conf_state().voters != node_.membership.conf_state().voters) {
    const Result<> safe =
        check_quorum_after(*planned, request.change, members_with(raft.status(), request.index));
    if (!safe && node_.ticks - request.committed_at <= kElectionTicks) return false;
    if (!safe) planned = Unexpected(safe.error());
  }
  Decision decision{request.call, planned.value_or(node_.membership)};
  if (!planned) {
    decision.code = planned.error().code;
    decision.message = planned.error().message;
  }
  if (!raft.propose_conf_change(encode_decision(decision, node_.membership))) return false;
  requests_.pop_front();
  return true;
}

}  // namespace truss::replica
