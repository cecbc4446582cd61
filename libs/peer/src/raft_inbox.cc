#include "raft_inbox.h"

#include <utility>

#include "context.h"
#include "truss/peer/text.h"
#include "truss/raft/origin.h"
#include "truss/raft/text.h"

namespace truss::peer {
namespace {

/// A batch that has reached one of these limits drops further messages.
constexpr std::size_t kMaxInboxMessages = 65536;
constexpr std::size_t kMaxInboxBytes = 256u << 20;

/// Every leader has all committed entries, so such an append comes from another history.
bool contradicts_committed_entry(const raft::RawNode& node, const raft::Message& message) {
  if (message.type != raft::MessageType::kApp) return false;
  const raft::Term own = node.term_at(message.index);
  if (own == raft::Term() || own == message.log_term) return false;
  const raft::HardState state = node.basic_status().hard_state;
  return message.term >= state.term && message.index <= state.commit;
}

}  // namespace

void RaftInbox::receive(raft::Message message) {
  if (raft::claims_local_origin(message, self_)) {
    return logger_.warn(
        "dropped a raft message that has this node as its sender; give each node its own ID");
  }
  const std::lock_guard lock(mutex_);
  if (batch_.messages.size() >= kMaxInboxMessages || batch_.bytes >= kMaxInboxBytes) {
    ++batch_.dropped;
    return;
  }
  batch_.bytes += payload_bytes(message);
  batch_.messages.push_back(std::move(message));
  schedule();
}

void RaftInbox::report_unreachable(raft::NodeId peer) {
  const std::lock_guard lock(mutex_);
  batch_.unreachable.insert(peer);
  schedule();
}

void RaftInbox::report_down(raft::NodeId peer) {
  const std::lock_guard lock(mutex_);
  batch_.down.insert(peer);
  schedule();
}

void RaftInbox::report_snapshot(raft::NodeId peer, bool delivered) {
  const std::lock_guard lock(mutex_);
  batch_.snapshots[peer] = delivered;
  schedule();
}

void RaftInbox::removed() {
  const std::lock_guard lock(mutex_);
  batch_.removed = true;
  schedule();
}

void RaftInbox::close() {
  const std::lock_guard lock(delivery_);
  node_ = nullptr;
}

void RaftInbox::schedule() {
  if (std::exchange(batch_.scheduled, true)) return;
  executor_.post([self = shared_from_this()] { self->deliver(); });
}

RaftInbox::Batch RaftInbox::take() {
  const std::lock_guard lock(mutex_);
  return std::exchange(batch_, {});
}

void RaftInbox::step(raft::Message message) {
  const std::uint64_t from = message.from.value();
  const raft::MessageType type = message.type;
  // This is how the transport reports that it has rejected the stream of an unknown node.
  if (type == raft::MessageType::kHeartbeat && message.term == raft::Term()) {
    return logger_.warn(
        owner_ ? "an unknown node has connected; call add_member() if it should join, or stop it"
               : "an unknown node has connected; call add_peer() if it is a member, or stop it",
        {{"remote-peer-id", id_text(from)}});
  }
  if (owner_ != nullptr && !owner_->admit(message)) return;
  if (contradicts_committed_entry(*node_, message)) {
    logger_.error(
        "the leader's log contradicts a committed entry, so this node has bootstrapped another "
        "cluster; replace it with a node that has a new ID and no initial members",
        {{"remote-peer-id", id_text(from)}, {"index", message.index.value()}});
  }
  if (const raft::StepResult taken = node_->step(std::move(message)); !taken) {
    logger_.warn("raft rejected a message", {{"remote-peer-id", id_text(from)},
                                             {"message-type", raft::to_text(type)},
                                             {"error", raft::reason(taken.error())}});
  }
}

void RaftInbox::deliver() {
  Batch batch = take();
  const std::lock_guard lock(delivery_);
  if (node_ == nullptr) return;
  for (const auto& [peer, delivered] : batch.snapshots) {
    node_->report_snapshot(peer, delivered);
    if (owner_ != nullptr) owner_->on_snapshot_sent(peer, delivered);
  }
  if (batch.removed && owner_ != nullptr) owner_->on_removed();
  if (batch.dropped > 0) {
    logger_.warn("dropped raft messages because the executor is too slow",
                 {{"messages", batch.dropped}});
  }
  for (raft::Message& message : batch.messages) step(std::move(message));
  for (const raft::NodeId peer : batch.unreachable) node_->report_unreachable(peer);
  for (const raft::NodeId peer : batch.down) node_->report_down(peer);
  on_input_();
}

}  // namespace truss::peer
