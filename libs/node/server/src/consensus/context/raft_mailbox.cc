#include "consensus/context/raft_mailbox.h"

#include <algorithm>
#include <utility>

#include "truss/raft/origin.h"
#include "truss/server/errors.h"

namespace truss::server {
namespace {

bool is_proposal(const raft::Message& message) { return message.type == raft::MessageType::kProp; }

}  // namespace

/// Calls `add` under the lock, and schedules an iteration of the raft loop as `schedule` says.
/// Returns false if the mailbox is closed. With kAfterBatch, proposals wait so that they share a
/// batch: until the WAL's current sync ends, or until a timer marks the end of `window_`.
template <class Add>
bool RaftMailbox::put(Schedule schedule, Add add) {
  std::unique_lock lock(mutex_);
  if (closed_) return false;
  add();
  if (schedule == Schedule::kNever || scheduled_) return true;
  if (schedule == Schedule::kAfterBatch) {
    if (batch_.empty() || window_.awaits_sync()) return true;
    if (holds_batch()) {
      const MonoTime due = window_.ends();
      if (std::exchange(timer_due_, due) == due) return true;
      lock.unlock();
      wake_at(due);
      return true;
    }
  }
  scheduled_ = true;
  lock.unlock();
  Task task = [this] { iterate_(); };
  schedule == Schedule::kPost ? executor_.post(std::move(task))
                              : executor_.dispatch(std::move(task));
  return true;
}

void RaftMailbox::wake_at(MonoTime when) {
  executor_.post_at(when, [this] { put(Schedule::kAfterBatch, [] {}); });
}

bool RaftMailbox::holds_batch() const {
  return window_.has_uncommitted() &&
         window_.holds(clock_.now(), batch_.own.size() + batch_.forwarded.messages.size(),
                       batch_.own_bytes + batch_.forwarded.bytes);
}

bool RaftMailbox::propose(LocalProposal proposal) {
  bool fits = true;
  put(Schedule::kAfterBatch, [&] {
    fits = batch_.own_bytes + proposal.data.size() <= kMaxQueuedBytes;
    if (!fits) return;
    batch_.own_bytes += proposal.data.size();
    batch_.own.push_back(std::move(proposal));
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
  if (raft::claims_local_origin(message, self_)) return;
  put(Schedule::kPost, [&] { input_.received.messages.push_back(std::move(message)); });
}

void RaftMailbox::queue(raft::Message message) {
  // A snapshot is accepted only through receive_snapshot(), when its database is on disk.
  if (message.type == raft::MessageType::kSnap || raft::claims_local_origin(message, self_)) return;
  std::size_t bytes = 0;
  for (const raft::Entry& entry : message.entries) bytes += entry.data.size();
  Messages& to = is_proposal(message) ? batch_.forwarded : input_.received;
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
    if (synced_appends > 0) window_.record_synced(synced_appends, clock_.now());
  });
}

RaftMailbox::Input RaftMailbox::take() {
  const std::lock_guard lock(mutex_);
  scheduled_ = false;
  return std::exchange(input_, {});
}

RaftMailbox::Batch RaftMailbox::take_batch(bool uncommitted) {
  const std::lock_guard lock(mutex_);
  window_.record_uncommitted(uncommitted);
  return batch_.empty() || holds_batch() ? Batch{} : std::exchange(batch_, {});
}

RaftMailbox::Input RaftMailbox::close() {
  const std::lock_guard lock(mutex_);
  closed_ = true;
  batch_ = {};
  return std::exchange(input_, {});
}

bool RaftMailbox::is_closed() const {
  const std::lock_guard lock(mutex_);
  return closed_;
}

bool RaftMailbox::has_unscheduled_input() const {
  const std::lock_guard lock(mutex_);
  return !scheduled_ && !(input_.tasks.empty() && batch_.empty());
}

void RaftMailbox::record_append(bool replicates) {
  put(Schedule::kNever, [&] { window_.record_append(clock_.now(), replicates); });
}

void RaftMailbox::record_uncommitted(bool uncommitted) {
  put(Schedule::kAfterBatch, [&] { window_.record_uncommitted(uncommitted); });
}

}  // namespace truss::server
