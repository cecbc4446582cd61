#include <algorithm>

#include "consensus/raft_loop.h"
#include "truss/server/errors.h"

/// The mailbox of the raft loop: what other threads bring, as one batch for its next turn.
namespace truss::server {

template <class Add>
bool RaftLoop::put(Add add, Hurry hurry) {
  {
    std::lock_guard lock(mutex_);
    if (shut_) return false;
    add(inbox_);
    if (hurry == Hurry::kDeferred) return true;
    if (hurry == Hurry::kWithRound && round_is_open()) return true;
    if (std::exchange(scheduled_, true)) return true;
  }
  schedule(hurry);
  return true;
}

void RaftLoop::schedule(Hurry hurry) {
  Task task = [this] { turn(); };
  hurry == Hurry::kNo ? executor_.post(std::move(task)) : executor_.dispatch(std::move(task));
}

/// Proposals wait for the previous batch, so that they share their messages and syncs. That batch
/// is done when this member has synced it or when it is committed, so a slow disk delays no client.
/// The caller holds the mailbox's lock.
bool RaftLoop::round_is_open() const { return appends_out_ > 0 && has_uncommitted_; }

void RaftLoop::note_round() {
  const bool uncommitted = last_appended_ > status_.committed_index();
  {
    const std::lock_guard lock(mutex_);
    has_uncommitted_ = uncommitted;
    if (inbox_.batch.empty() || round_is_open() || std::exchange(scheduled_, true)) return;
  }
  schedule(Hurry::kYes);
}

RaftLoop::Inbox RaftLoop::take_inbox() {
  const std::lock_guard lock(mutex_);
  Inbox in = std::exchange(inbox_, {});
  scheduled_ = false;
  return in;
}

bool RaftLoop::propose(ProposalQueue::Proposal proposal) {
  bool taken = true;
  const auto add = [&](Inbox& in) {
    taken = in.batch.own_bytes + proposal.data.size() <= kMaxQueuedBytes;
    if (!taken) return;
    in.batch.own_bytes += proposal.data.size();
    in.batch.own.push_back(std::move(proposal));
  };
  (void)put(add, Hurry::kWithRound);
  return taken;
}

void RaftLoop::propose(raft::ConfChange change, Requester requester) {
  run([this, change = std::move(change), requester = std::move(requester)]() mutable {
    proposals_.add(std::move(change), std::move(requester));
    propose_changes();
  });
}

void RaftLoop::read(ReadIndexRounds::Callback done) {
  if (!put([&](Inbox& in) { in.reads.push_back(std::move(done)); }, Hurry::kYes)) {
    done(Unexpected(errors::stopped()));
  }
}

void RaftLoop::confirm_leader(ReadIndexRounds::Callback done) {
  if (!put([&](Inbox& in) { in.confirmations.push_back(std::move(done)); }, Hurry::kYes)) {
    done(Unexpected(errors::stopped()));
  }
}

void RaftLoop::run(Task task) {
  (void)put([&](Inbox& in) { in.tasks.push_back(std::move(task)); });
}

void RaftLoop::defer(Task task) {
  (void)put([&](Inbox& in) { in.tasks.push_back(std::move(task)); }, Hurry::kDeferred);
}

bool RaftLoop::has_waiting_work() {
  const std::lock_guard lock(mutex_);
  return !scheduled_ && !(inbox_.tasks.empty() && inbox_.batch.empty());
}

void RaftLoop::receive(raft::Message message) {
  (void)put([&](Inbox& in) { queue(in, std::move(message)); });
}

/// Drops and counts what does not fit. Under the mailbox's lock.
void RaftLoop::queue(Inbox& in, raft::Message message) {
  if (message.type == raft::MessageType::kSnap) return;  // without a database: see step_snapshot()
  std::size_t bytes = 0;
  for (const raft::Entry& entry : message.entries) bytes += entry.data.size();
  MessageQueue& to = message.type == raft::MessageType::kProp ? in.batch.forwarded : in.received;
  const bool full =
      to.messages.size() >= kMaxQueuedMessages || (bytes > 0 && to.bytes + bytes > kMaxQueuedBytes);
  if (full) {
    ++in.messages_lost;
    return;
  }
  to.bytes += bytes;
  to.messages.push_back(std::move(message));
}

void RaftLoop::receive_all(std::vector<raft::Message> messages) {
  const bool only_proposals = std::ranges::all_of(
      messages, [](const raft::Message& m) { return m.type == raft::MessageType::kProp; });
  const auto add = [&](Inbox& in) {
    for (raft::Message& m : messages) queue(in, std::move(m));
  };
  (void)put(add, only_proposals ? Hurry::kWithRound : Hurry::kYes);
}

void RaftLoop::step_snapshot(raft::Message message) {
  (void)put([&](Inbox& in) { in.received.messages.push_back(std::move(message)); });
}

void RaftLoop::report_unreachable(raft::NodeId peer) {
  run([this, peer] { node_->report_unreachable(peer); });
}

void RaftLoop::removed() {
  run([this] { lost_data_.on_removed(); });
  removal_.leave("a peer reported the removal", Duration{});
}

void RaftLoop::appended(std::vector<WalThread::Job> jobs) {
  const int count = static_cast<int>(jobs.size());
  Task task = [this, jobs = std::move(jobs)]() mutable { take_appended(std::move(jobs)); };
  const auto add = [&](Inbox& in) {
    in.tasks.push_back(std::move(task));
    appends_out_ -= count;
  };
  (void)put(add, Hurry::kYes);
}

void RaftLoop::applied(raft::Index index, std::vector<raft::Message> responses) {
  Task task = [this, index, responses = std::move(responses)]() mutable {
    take_applied(index, std::move(responses));
  };
  (void)put([&](Inbox& in) { in.tasks.push_back(std::move(task)); }, Hurry::kYes);
}

void RaftLoop::shut() {
  Inbox in;
  {
    std::lock_guard lock(mutex_);
    shut_ = true;
    std::swap(in, inbox_);
  }
  for (Task& task : in.tasks) task();
  reads_.add(std::move(in.reads), clock_.now());
  reads_.add_confirmations(std::move(in.confirmations), clock_.now());
  reads_.stop();
  check_transfers(true);
}

}  // namespace truss::server
