#include "ready_loop.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace truss::replica {
namespace {

/// Further reads get no response, as if a message had been lost.
constexpr std::size_t kMaxWaitingReads = 65536;

}  // namespace

bool lists(const raft::Snapshot& snapshot, raft::NodeId id) {
  const raft::ConfState& members = snapshot.metadata.conf_state;
  const auto in = [id](const auto& ids) { return std::ranges::contains(ids, id); };
  return in(members.voters) || in(members.learners) || in(members.voters_outgoing);
}

bool is_logged(std::uint64_t occurrence) { return std::has_single_bit(occurrence); }

/// The safeguards are not default values, because `.raft = {.id = id}` would replace those.
Result<> ReadyLoop::start(raft::Config config, Random& random) {
  config.pre_vote = true;              // A node that was cut off would depose a healthy leader.
  config.check_quorum = true;          // A leader that is cut off would keep accepting proposals.
  config.step_down_on_removal = true;  // A removed leader would reject every write.
  config.applied = raft::Index();
  TRUSS_ASSIGN(node_, raft::RawNode::create(config, log_.entries(), random, logger_));
  return {};
}

Result<> ReadyLoop::process() {
  if (const raft::Index lost = node_->lost_index(); lost != raft::Index()) {
    return log_.lost("this node has lost its log, because it lacks entry " +
                     std::to_string(lost.value()) + ", which it had acknowledged to the leader");
  }
  TRUSS_TRY(restore_if_behind());
  while (ready_ != nullptr || node_->has_ready()) TRUSS_TRY(process_ready());
  return {};
}

Result<> ReadyLoop::process_ready() {
  if (ready_ == nullptr) {
    ready_ = &node_->ready();
    ready_saved_ = false;
    send(0, ready_->send_at_once);
  }
  if (!ready_saved_) TRUSS_TRY(log_.save(*ready_));
  ready_saved_ = true;
  TRUSS_TRY(restore_if_behind());
  send(ready_->send_at_once, ready_->messages.size());
  for (const raft::Entry& entry : ready_->committed_entries) {
    // A node that forgot a change in a power failure could wait forever for a former voter.
    if (entry.type != raft::EntryType::kNormal) log_.sync_commit_index();
    handed_over_.index = entry.index;
    handed_over_.term = entry.term;
    owner_.apply(entry);
  }
  serve_reads();
  ready_ = nullptr;
  node_->advance();
  owner_.finish_ready();
  return {};
}

void ReadyLoop::send(std::size_t begin, std::size_t end) {
  if (begin == end) return;
  std::vector<raft::Message> messages;
  messages.reserve(end - begin);
  for (std::size_t i = begin; i < end; ++i) messages.push_back(std::move(ready_->messages[i]));
  owner_.send(std::move(messages));
}

Result<> ReadyLoop::restore_if_behind() {
  if (log_.entries().first_index() <= handed_over_.index + 1) return {};
  const raft::Snapshot snapshot = log_.snapshot();
  TRUSS_TRY(owner_.restore(snapshot));
  handed_over_ = snapshot.metadata;
  return {};
}

Result<bool> ReadyLoop::change_members(const raft::ConfChangeV2& change) {
  TRUSS_ASSIGN(const raft::ConfState members, node_->apply_conf_change(change));
  return std::exchange(handed_over_.conf_state, members) != members;
}

void ReadyLoop::serve_reads() {
  for (const raft::ReadState& read : ready_->read_states) {
    if (reads_.size() < kMaxWaitingReads) {
      reads_.emplace(read.index, read.context);
    } else if (is_logged(++dropped_reads_)) {
      logger_.warn("dropped a read because too many reads wait for entries",
                   {{"dropped-reads", dropped_reads_}});
    }
  }
  while (!reads_.empty() && reads_.begin()->first <= handed_over_.index) {
    owner_.read(reads_.extract(reads_.begin()).mapped().view());
  }
}

}  // namespace truss::replica
