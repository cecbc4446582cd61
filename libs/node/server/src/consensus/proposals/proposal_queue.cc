#include "consensus/proposals/proposal_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "truss/server/admission_queue.h"
#include "truss/server/errors.h"

/// A proposal is fresh until the next propose() or park(), and parked while raft cannot accept it,
/// for example without a leader. Each fail_if_*() function returns whether it failed the request.
namespace truss::server {

void ProposalQueue::add(std::vector<Proposal> fresh) {
  // A request is registered before it arrives here, so mark_orphaned() may have recorded it.
  for (const Proposal& p : fresh) orphaned_.erase(p.id);
  std::move(fresh.begin(), fresh.end(), std::back_inserter(fresh_));
}

void ProposalQueue::add(raft::ConfChange change, Requester requester) {
  orphaned_.erase(change.id);
  changes_.push_back({std::move(change), std::move(requester)});
}

void ProposalQueue::park() {
  for (; !parked_.empty(); parked_.pop_front()) {
    const Proposal& oldest = parked_.front();
    if (waiters_.waiting(oldest.id) && !fail_if_abandoned(oldest.id, oldest.requester)) break;
  }
  if (fresh_.empty()) return;
  // Without client fairness, no admission queue limits the writes that wait here.
  const auto memory = [](const Proposal& p) {
    return p.data.size() + AdmissionQueue::kBytesPerCall;
  };
  std::size_t bytes = 0;
  for (const Proposal& p : parked_) bytes += memory(p);
  for (Proposal& p : std::exchange(fresh_, {})) {
    if (bytes >= AdmissionQueue::kMaxWaitingBytes) {
      waiters_.answer(p.id, Unexpected(errors::too_many_requests()));
      continue;
    }
    bytes += memory(p);
    parked_.push_back(std::move(p));
  }
}

void ProposalQueue::propose(raft::RawNode& node) {
  if (!parked_.empty()) {
    std::erase_if(parked_, [this](const Proposal& p) { return !waiters_.waiting(p.id); });
    fresh_.insert(fresh_.begin(), parked_.begin(), parked_.end());
    parked_.clear();
  }
  std::erase_if(fresh_, [&](const Proposal& p) {
    return fail_if_abandoned(p.id, p.requester) || fail_if_deposed(p, node);
  });
  for (std::span rest(fresh_); !rest.empty();) rest = rest.subspan(propose_part(node, rest));
  fresh_.clear();
}

/// Raft sends one message for each call, so the size of a part is limited. A leader would send the
/// rest of a larger part only after an acknowledgment, and a follower's heartbeat responses would
/// wait behind it.
std::size_t ProposalQueue::propose_part(raft::RawNode& node, std::span<Proposal> proposals) {
  constexpr std::size_t kMaxPartBytes = 256 << 10;
  std::vector<SharedBytes> part;
  part.reserve(proposals.size());
  std::size_t bytes = 0;
  for (const Proposal& p : proposals) {
    bytes += p.data.size();
    if (bytes > kMaxPartBytes && !part.empty()) break;
    part.push_back(p.data);
  }
  const auto taken = node.propose(part);
  for (Proposal& p : proposals.first(part.size())) {
    if (!taken && !fail_if_permanent(p.id, taken.error())) parked_.push_back(std::move(p));
  }
  return part.size();
}

void ProposalQueue::propose_changes(raft::RawNode& node) {
  for (auto& [change, requester] : std::exchange(changes_, {})) {
    if (!waiters_.waiting(change.id) || fail_if_abandoned(change.id, requester)) continue;
    const auto taken = node.propose_conf_change(change);
    if (taken || fail_if_permanent(change.id, taken.error())) continue;
    add(std::move(change), std::move(requester));
  }
}

void ProposalQueue::mark_orphaned() {
  const std::vector<std::uint64_t> ids = waiters_.unapplied();
  orphaned_ = {ids.begin(), ids.end()};
  for (const Proposal& p : fresh_) orphaned_.erase(p.id);
  for (const Proposal& p : parked_) orphaned_.erase(p.id);
  for (const Change& c : changes_) orphaned_.erase(c.change.id);
}

std::size_t ProposalQueue::fail_orphaned() {
  const std::set<std::uint64_t> orphaned = std::exchange(orphaned_, {});
  std::size_t failed = 0;
  for (const std::uint64_t id : waiters_.unapplied()) {
    if (!orphaned.contains(id)) continue;
    if (waiters_.answer(id, Unexpected(errors::timeout_leader_fail()))) ++failed;
  }
  return failed;
}

bool ProposalQueue::fail_if_abandoned(std::uint64_t id, const Requester& requester) {
  const MonoTime now = requester.deadline == MonoTime::max() ? MonoTime{} : clock_.now();
  if (!requester.has_left(now)) return false;
  waiters_.answer(id, Unexpected(errors::abandoned(requester, now)));
  return true;
}

bool ProposalQueue::fail_if_deposed(const Proposal& proposal, const raft::RawNode& node) {
  const raft::Term term = proposal.requester.leader_term;
  if (term == raft::Term{}) return false;
  const raft::BasicStatus status = node.basic_status();
  if (status.soft_state.role == raft::Role::kLeader && status.hard_state.term == term) return false;
  waiters_.answer(proposal.id, Unexpected(errors::leader_changed()));
  return true;
}

bool ProposalQueue::fail_if_permanent(std::uint64_t id, raft::Refusal refusal) {
  if (refusal == raft::Refusal::kNoLeader || refusal == raft::Refusal::kTransferring) return false;
  waiters_.answer(id, fail(Code::kUnknown, "raft proposal dropped"));
  return true;
}

}  // namespace truss::server
