#include "consensus/raft_mailbox.h"

#include <algorithm>
#include <utility>

#include "truss/server/errors.h"

namespace truss::server {
namespace {

bool is_proposal(const raft::Message& message) { return message.type == raft::MessageType::kProp; }

/// Returns whether raft would take `message` as this member's own report that something is synced
/// or applied. Raft trusts such reports, so they must never come from the network.
bool claims_local_origin(const raft::Message& message, raft::NodeId self) {
  using enum raft::MessageType;
  const bool follows_sync =
      message.type == kAppResp || message.type == kVoteResp || message.type == kPreVoteResp;
  return raft::is_storage_thread(message.from) || (message.from == self && follows_sync);
}

}  // namespace

template <class Add>
bool RaftMailbox::put(Schedule schedule, Add add) {
  {
    const std::lock_guard lock(mutex_);
    if (closed_) return false;
    add();
    if (schedule == Schedule::kNever) return true;
    if (schedule == Schedule::kAfterBatch && (input_.batch.empty() || batch_in_progress())) {
      return true;
    }
    if (std::exchange(scheduled_, true)) return true;
  }
  Task task = [this] { iterate_(); };
  schedule == Schedule::kPost ? executor_.post(std::move(task))
                              : executor_.dispatch(std::move(task));
  return true;
}

bool RaftMailbox::propose(ProposalQueue::Proposal proposal) {
  bool fits = true;
  put(Schedule::kAfterBatch, [&] {
    fits = input_.batch.own_bytes + proposal.data.size() <= kMaxQueuedBytes;
    if (!fits) return;
    input_.batch.own_bytes += proposal.data.size();
    input_.batch.own.push_back(std::move(proposal));
  });
  return fits;
}

void RaftMailbox::read(DoneCallback done) {
  if (!put(Schedule::kInline, [&] { input_.reads.push_back(std::move(done)); })) {
    done(Unexpected(errors::stopped()));
  }
}

void RaftMailbox::confirm_leader(DoneCallback done) {
  if (!put(Schedule::kInline, [&] { input_.confirmations.push_back(std::move(done)); })) {
    done(Unexpected(errors::stopped()));
  }
}

void RaftMailbox::receive(raft::Message message) {
  put(Schedule::kPost, [&] { queue(std::move(message)); });
}

void RaftMailbox::receive_all(std::vector<raft::Message> messages) {
  put(std::ranges::all_of(messages, is_proposal) ? Schedule::kAfterBatch : Schedule::kInline, [&] {
    for (raft::Message& message : messages) queue(std::move(message));
  });
}

void RaftMailbox::receive_snapshot(raft::Message message) {
  put(Schedule::kPost, [&] { input_.received.messages.push_back(std::move(message)); });
}

void RaftMailbox::queue(raft::Message message) {
  if (message.type == raft::MessageType::kSnap) return;
  std::size_t bytes = 0;
  for (const raft::Entry& entry : message.entries) bytes += entry.data.size();
  Messages& to = is_proposal(message) ? input_.batch.forwarded : input_.received;
  if (to.messages.size() >= kMaxQueuedMessages ||
      (bytes > 0 && to.bytes + bytes > kMaxQueuedBytes)) {
    ++input_.messages_lost;
    return;
  }
  to.bytes += bytes;
  to.messages.push_back(std::move(message));
}

void RaftMailbox::run(Task task) {
  put(Schedule::kPost, [&] { input_.tasks.push_back(std::move(task)); });
}

void RaftMailbox::defer(Task task) {
  put(Schedule::kNever, [&] { input_.tasks.push_back(std::move(task)); });
}

void RaftMailbox::complete(Task task, int synced_appends) {
  put(Schedule::kInline, [&] {
    input_.tasks.push_back(std::move(task));
    unsynced_appends_ -= synced_appends;
  });
}

RaftMailbox::Input RaftMailbox::take() {
  std::unique_lock lock(mutex_);
  Input input = std::exchange(input_, {});
  scheduled_ = false;
  lock.unlock();
  const auto is_forged = [this](const raft::Message& m) { return claims_local_origin(m, self_); };
  std::erase_if(input.received.messages, is_forged);
  std::erase_if(input.batch.forwarded.messages, is_forged);
  return input;
}

RaftMailbox::Input RaftMailbox::close() {
  const std::lock_guard lock(mutex_);
  closed_ = true;
  return std::exchange(input_, {});
}

bool RaftMailbox::is_closed() const {
  const std::lock_guard lock(mutex_);
  return closed_;
}

bool RaftMailbox::has_unscheduled_input() const {
  const std::lock_guard lock(mutex_);
  return !scheduled_ && !(input_.tasks.empty() && input_.batch.empty());
}

void RaftMailbox::record_append() {
  put(Schedule::kNever, [&] { ++unsynced_appends_; });
}

void RaftMailbox::record_uncommitted(bool uncommitted) {
  put(Schedule::kAfterBatch, [&] { has_uncommitted_ = uncommitted; });
}

}  // namespace truss::server
