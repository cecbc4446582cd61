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
    if (hurry == Hurry::kWithAppended && appends_out_ > 0) return true;
    if (std::exchange(scheduled_, true)) return true;
  }
  schedule(hurry);
  return true;
}

void RaftLoop::schedule(Hurry hurry) {
  Task task = [this] { turn(); };
  hurry == Hurry::kNo ? executor_.post(std::move(task)) : executor_.dispatch(std::move(task));
}

/// Proposals are batched while the disk is busy. With peers the loop's own thread takes them, so
/// that they are replicated meanwhile; alone they wait for the end of the sync.
RaftLoop::Hurry RaftLoop::hurry_of_proposal() const {
  if (status_.alone) return Hurry::kWithAppended;
  return quiet_.load(std::memory_order_relaxed) ? Hurry::kYes : Hurry::kNo;
}

bool RaftLoop::propose(ProposalQueue::Proposal proposal) {
  bool taken = true;
  const auto add = [&](Inbox& in) {
    taken = queued_bytes_ + proposal.data.size() <= kMaxQueuedBytes;
    if (!taken) return;
    queued_bytes_ += proposal.data.size();
    in.proposals.push_back(std::move(proposal));
  };
  (void)put(add, hurry_of_proposal());
  return taken;
}

void RaftLoop::propose(raft::ConfChange change, Requester requester) {
  run([this, change = std::move(change), requester = std::move(requester)]() mutable {
    proposals_.add(std::move(change), std::move(requester));
    propose_changes();
  });
}

void RaftLoop::read(ReadIndexRounds::Callback done) {
  if (!put([&](Inbox& in) { in.reads.push_back(std::move(done)); })) {
    done(Unexpected(errors::stopped()));
  }
}

void RaftLoop::run(Task task) {
  (void)put([&](Inbox& in) { in.tasks.push_back(std::move(task)); });
}

void RaftLoop::receive(raft::Message message) {
  (void)put([&](Inbox& in) { queue(in, std::move(message)); });
}

/// Drops and counts what does not fit. Under the mailbox's lock.
void RaftLoop::queue(Inbox& in, raft::Message message) {
  if (message.type == raft::MessageType::kSnap) return;  // without a database: see step_snapshot()
  std::size_t bytes = 0;
  for (const raft::Entry& entry : message.entries) bytes += entry.data.size();
  const bool full = in.messages.size() >= kMaxQueuedMessages ||
                    (bytes > 0 && in.message_bytes + bytes > kMaxQueuedBytes);
  if (full) {
    ++in.messages_lost;
    return;
  }
  in.message_bytes += bytes;
  in.messages.push_back(std::move(message));
}

void RaftLoop::receive_all(std::vector<raft::Message> messages) {
  const auto add = [&](Inbox& in) {
    for (raft::Message& m : messages) queue(in, std::move(m));
  };
  (void)put(add, Hurry::kYes);
}

void RaftLoop::step_snapshot(raft::Message message) {
  (void)put([&](Inbox& in) { in.messages.push_back(std::move(message)); });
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
  reads_.stop();
  check_transfers(true);
}

}  // namespace truss::server
