#include "consensus/proposal_queue.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace truss::server {

void ProposalQueue::add(std::vector<Proposal> fresh) {
  std::move(fresh.begin(), fresh.end(), std::back_inserter(fresh_));
}

void ProposalQueue::park() {
  while (!parked_.empty() && !waiters_.waiting(parked_.front().id)) parked_.pop_front();
  std::move(fresh_.begin(), fresh_.end(), std::back_inserter(parked_));
  fresh_.clear();
}

void ProposalQueue::propose(raft::RawNode& node) {
  if (!parked_.empty()) {
    std::erase_if(parked_, [this](const Proposal& p) { return !waiters_.waiting(p.id); });
    fresh_.insert(fresh_.begin(), parked_.begin(), parked_.end());
    parked_.clear();
  }
  if (fresh_.empty()) return;
  std::vector<SharedBytes> batch;
  batch.reserve(fresh_.size());
  for (const Proposal& p : fresh_) batch.push_back(p.data);
  const auto taken = node.propose(batch);
  for (Proposal& p : fresh_) {
    if (!taken && !fail_if_permanent(p.id, taken.error())) parked_.push_back(std::move(p));
  }
  fresh_.clear();
}

void ProposalQueue::propose_changes(raft::RawNode& node) {
  for (raft::ConfChange& change : std::exchange(changes_, {})) {
    if (!waiters_.waiting(change.id)) continue;
    const auto taken = node.propose_conf_change(change);
    if (!taken && !fail_if_permanent(change.id, taken.error())) add(std::move(change));
  }
}

bool ProposalQueue::fail_if_permanent(std::uint64_t id, raft::Refusal refusal) {
  if (refusal == raft::Refusal::kNoLeader || refusal == raft::Refusal::kTransferring) return false;
  waiters_.answer(id, fail(Code::kUnknown, "raft proposal dropped"));
  return true;
}

}  // namespace truss::server
