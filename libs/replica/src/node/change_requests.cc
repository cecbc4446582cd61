#include "node/change_requests.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "node/policy.h"

namespace truss::replica {
namespace {

/// The state machine may be slow on every node, so its speed must not decide on a promotion.
constexpr Duration kCatchUpTimeout = std::chrono::hours(1);

}  // namespace

void ChangeRequests::submit(raft::RawNode& raft, raft::NodeId leader) {
  request_own_change();
  const Calls::Taken calls = node_.changes.take(Calls::kMaxBytes);
  for (std::size_t i = 0; i < calls.numbers.size(); ++i) {
    if (!send(raft, leader, calls.numbers[i], calls.requests[i]))
      node_.changes.mark({&calls.numbers[i], 1}, Calls::Stage::kQueued);
  }
}

bool ChangeRequests::send(raft::RawNode& raft, raft::NodeId leader, Calls::Number number,
                          SharedBytes data) {
  const ChangeRequest request = *decode_change_request(decode_proposal(data.view())->body);
  if (request.kind == ChangeRequest::Kind::kTransfer) {
    transfer(raft, leader, number, request.member.id);
    return true;
  }
  if (request.kind == ChangeRequest::Kind::kRemove && request.member.id == leader &&
      node_.membership.conf_state().voters.size() > 1) {
    replace_leader(raft, leader);
    return false;
  }
  if (!raft.propose(std::move(data))) return false;
  pending_[number] = {request, false, node_.ticks};
  return true;
}

void ChangeRequests::transfer(raft::RawNode& raft, raft::NodeId leader, Calls::Number number,
                              raft::NodeId to) {
  const raft::NodeId target = to == raft::kNoNode ? successor(raft, leader) : to;
  if (!node_.membership.is_voter(target)) {
    const std::string why =
        to == raft::kNoNode ? "no other voter responds" : node_name(to) + " is not a voter";
    return node_.changes.finish(number,
                                fail(Code::kNotFound, "cannot transfer the leadership: " + why));
  }
  if (target != leader) raft.transfer_leader(target);
  node_.changes.mark({&number, 1}, Calls::Stage::kAccepted);
  pending_[number] = {{ChangeRequest::Kind::kTransfer, {.id = target}}, true, node_.ticks};
}

/// Only the leader knows which voters respond. A voter proposes itself, and a learner guesses.
raft::NodeId ChangeRequests::successor(const raft::RawNode& raft, raft::NodeId leader) const {
  if (leader != node_.self.id) {
    if (node_.membership.is_voter(node_.self.id)) return node_.self.id;
    std::vector<raft::NodeId> voters = node_.membership.conf_state().voters;
    std::erase(voters, leader);
    return voters.empty() ? raft::kNoNode : voters[node_.random.below(voters.size())];
  }
  // Ties are broken at random, so that two nodes that cannot lead do not keep choosing each other.
  std::tuple<raft::Index, std::uint64_t, std::uint64_t, raft::NodeId> best;
  for (const raft::PeerStatus& peer : raft.status().peers) {
    const raft::Progress& p = peer.progress;
    if (p.id == leader || p.learner || p.silent_ticks >= kElectionTicks) continue;
    best = std::max(
        best, std::tuple(p.match, kElectionTicks - p.silent_ticks, node_.random.next(), p.id));
  }
  return std::get<raft::NodeId>(best);
}

void ChangeRequests::replace_leader(raft::RawNode& raft, raft::NodeId leader) {
  if (node_.ticks < next_replacement_) return;
  const raft::NodeId to = successor(raft, leader);
  if (to == raft::kNoNode) return;
  next_replacement_ = node_.ticks + 2 * kElectionTicks;
  raft.transfer_leader(to);
}

/// A node records its incarnation once. A joining learner then asks for its promotion, as soon as
/// a linearizable read shows that its state machine has caught up.
void ChangeRequests::request_own_change() {
  const MemberRecord* own = node_.membership.find(node_.self.id);
  if (own == nullptr || (own->incarnation != 0 && !own->joining)) return;
  if (node_.ticks < next_own_change_ || changing_itself_.exchange(true)) return;
  next_own_change_ = node_.ticks + 1;
  const auto request = [this](ChangeRequest::Kind kind) {
    node_.request_change(
        {kind, {.id = node_.self.id, .incarnation = node_.self.incarnation}},
        [this](const auto&) { changing_itself_ = false; }, 2 * node_.options.election_timeout);
  };
  if (own->incarnation == 0) return request(ChangeRequest::Kind::kStart);
  const auto promote = [this, request](const Result<std::string>& caught_up) {
    if (caught_up) return request(ChangeRequest::Kind::kPromote);
    changing_itself_ = false;
  };
  node_.read(promote, kCatchUpTimeout);
}

void ChangeRequests::on_decision(const Decision& decision) {
  const auto found = pending_.find(decision.call.number);
  if (found == pending_.end()) return;
  if (decision.code != Code::kOk) {
    node_.changes.finish(found->first, fail(decision.code, decision.message));
    pending_.erase(found);
    return;
  }
  found->second.accepted = true;
  node_.changes.mark({&found->first, 1}, Calls::Stage::kAccepted);
}

std::optional<Result<std::string>> ChangeRequests::outcome(const Pending& call,
                                                           raft::NodeId leader) const {
  const MemberRecord& member = call.request.member;
  if (!call.accepted) return std::nullopt;
  if (call.request.kind == ChangeRequest::Kind::kTransfer && leader != member.id) {
    if (node_.ticks - call.sent_at <= 2 * kElectionTicks) return std::nullopt;
    return fail(Code::kAborted, node_name(member.id) +
                                    " has not become the leader; check that it "
                                    "is running and has caught up");
  }
  if (call.request.kind == ChangeRequest::Kind::kAdd && !member.learner &&
      !node_.membership.is_voter(member.id)) {
    const MemberRecord* learner = node_.membership.find(member.id);
    if (learner != nullptr && learner->joining) return std::nullopt;
    return fail(Code::kAborted,
                node_name(member.id) + " was changed by another call before it became a voter");
  }
  return std::string();
}

void ChangeRequests::finish_reached(raft::NodeId leader) {
  std::erase_if(pending_, [&](const auto& call) {
    auto result = outcome(call.second, leader);
    if (result) node_.changes.finish(call.first, *std::move(result));
    return !node_.changes.contains(call.first);
  });
}

void ChangeRequests::finish_own_removal() {
  for (const auto& [number, call] : pending_) {
    if (call.request.kind == ChangeRequest::Kind::kRemove &&
        call.request.member.id == node_.self.id)
      node_.changes.finish(number, std::string());
  }
}

}  // namespace truss::replica
