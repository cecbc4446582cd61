#include "node/submissions.h"

#include <algorithm>
#include <utility>

namespace truss::replica {
namespace {

constexpr std::size_t kProposalBatchBytes = 1 << 20;
constexpr std::size_t kMaxReadBatches = 64;

std::uint64_t weight_of_batch(const std::vector<SharedBytes>& batch) {
  std::uint64_t bytes = 64;
  for (const SharedBytes& data : batch) bytes += data.size() + 32;
  return bytes;
}

}  // namespace

/// The two sources take turns, and a batch that does not fit keeps its turn. Smaller batches would
/// otherwise use up the room that it waits for.
void Submissions::propose(raft::RawNode& raft) {
  for (bool own_done = false; !own_done || !forwarded_.empty(); own_turn_ = !own_turn_) {
    if (own_turn_ ? has_own() && !propose_own(raft)
                  : !forwarded_.empty() && !propose_forwarded(raft))
      return;
    own_done |= own_turn_;
  }
  if (has_own()) node_.wake();
}

bool Submissions::propose_own(raft::RawNode& raft) {
  Calls::Taken batch = node_.proposals.take(kProposalBatchBytes);
  if (batch.numbers.empty() || raft.propose(batch.requests)) return true;
  node_.proposals.mark(batch.numbers, Calls::Stage::kQueued);
  return false;
}

bool Submissions::propose_forwarded(raft::RawNode& raft) {
  std::vector<SharedBytes> copy = forwarded_.front();
  if (!raft.propose(copy)) return false;
  forwarded_bytes_ -= weight_of_batch(forwarded_.front());
  forwarded_.pop_front();
  return true;
}

bool Submissions::reject_proposals(const Error& why) {
  for (const Calls::Number number : node_.proposals.take(Calls::kMaxBytes).numbers)
    node_.proposals.finish(number, Unexpected(why));
  forwarded_bytes_ = 0;
  return !std::exchange(forwarded_, {}).empty();
}

void Submissions::hold_forwarded(const raft::Message& message) {
  std::vector<SharedBytes> batch;
  for (const raft::Entry& entry : message.entries) {
    if (entry.type == raft::EntryType::kNormal && decode_proposal(entry.data.view()))
      batch.push_back(entry.data);
  }
  if (batch.empty() || forwarded_bytes_ > 2 * Calls::kMaxBytes) return;
  forwarded_bytes_ += weight_of_batch(batch);
  forwarded_.push_back(std::move(batch));
}

void Submissions::read(raft::RawNode& raft) {
  if (reads_.size() >= kMaxReadBatches) return;
  Calls::Taken batch = node_.reads.take(0);
  if (batch.numbers.empty()) return;
  std::string context = std::to_string(node_.run) + "-" + std::to_string(++read_batches_);
  raft.read_index(SharedBytes::copy(context));
  reads_.emplace(std::move(context), ReadBatch{std::move(batch.numbers), node_.ticks});
}

void Submissions::repeat_reads(raft::RawNode& raft) {
  const auto is_waiting = [this](Calls::Number number) { return node_.reads.contains(number); };
  std::erase_if(reads_, [&](const auto& read) {
    return std::ranges::none_of(read.second.calls, is_waiting);
  });
  for (auto& [context, batch] : reads_) {
    if (node_.ticks - batch.asked_at < kElectionTicks / 2) continue;
    batch.asked_at = node_.ticks;
    raft.read_index(SharedBytes::copy(context));
  }
}

std::vector<Calls::Number> Submissions::confirm_reads(ByteView context) {
  const auto found = reads_.find(context);
  if (found == reads_.end()) return {};
  std::vector<Calls::Number> calls = std::move(reads_.extract(found).mapped().calls);
  node_.reads.mark(calls, Calls::Stage::kAccepted);
  if (node_.reads.has_queued()) node_.wake();
  return calls;
}

void Submissions::forget_leader() {
  forwarded_.clear();
  forwarded_bytes_ = 0;
  reads_.clear();
}

}  // namespace truss::replica
