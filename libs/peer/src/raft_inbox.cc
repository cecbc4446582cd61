#include "raft_inbox.h"

#include <utility>

#include "context.h"
#include "truss/raft/origin.h"

namespace truss::peer {
namespace {

/// A batch that has reached one of these limits drops further messages.
constexpr std::size_t kMaxInboxMessages = 65536;
constexpr std::size_t kMaxInboxBytes = 256u << 20;

}  // namespace

void RaftInbox::receive(raft::Message message) {
  if (raft::claims_local_origin(message, self_)) return;
  const std::lock_guard lock(mutex_);
  if (batch_.messages.size() >= kMaxInboxMessages || batch_.bytes >= kMaxInboxBytes) return;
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

void RaftInbox::deliver() {
  Batch batch = take();
  const std::lock_guard lock(delivery_);
  if (node_ == nullptr) return;
  for (const auto& [peer, delivered] : batch.snapshots) node_->report_snapshot(peer, delivered);
  // A message that raft rejects is equivalent to a lost one.
  for (raft::Message& message : batch.messages) (void)node_->step(std::move(message));
  for (const raft::NodeId peer : batch.unreachable) node_->report_unreachable(peer);
  for (const raft::NodeId peer : batch.down) node_->report_down(peer);
  on_input_();
}

}  // namespace truss::peer
