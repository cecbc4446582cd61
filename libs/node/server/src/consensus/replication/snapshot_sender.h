#pragma once

#include <utility>

#include "consensus/context/raft_context.h"
#include "consensus/replication/snapshot_sends.h"

namespace truss::server {

/// Passes a leader's snapshot messages to the state machine, which sends them with the database.
/// It reports each outcome to raft, and to `sends`, which paces the attempts. Executor: raft.
class SnapshotSender {
 public:
  SnapshotSender(RaftContext& raft, SnapshotSends& sends) : raft_(raft), sends_(sends) {}

  void send(raft::Message message) {
    const raft::NodeId peer = message.to;
    if (!sends_.may_begin(peer, raft_.now())) {
      return raft_.mailbox.run([this, peer] { raft_.node->report_snapshot(peer, false); });
    }
    sends_.began(peer, message.snapshot.metadata.index);
    if (raft_.machine->send_snapshot(std::move(message))) return;
    raft_.member.logger().warn(
        "dropped an outgoing snapshot because too many snapshots are waiting to be sent",
        {{"to", id_text(peer)}});
    raft_.mailbox.run([this, peer] { finish(peer, false); });
  }

  /// Sends a snapshot that raft has not requested. The peer's response moves its progress forward,
  /// as a response to an append does.
  void offer(raft::NodeId peer) {
    if (!raft_.is_leader()) return;
    raft::Message message;
    message.type = raft::MessageType::kSnap;
    message.from = raft_.member.id;
    message.to = peer;
    message.term = raft_.term();
    message.snapshot.metadata.index = raft_.applied;
    send(std::move(message));
  }

  void finish(raft::NodeId peer, bool delivered) {
    sends_.ended(peer, delivered, raft_.now());
    if (!delivered) raft_.node->report_unreachable(peer);
    raft_.node->report_snapshot(peer, delivered);
  }

 private:
  RaftContext& raft_;
  SnapshotSends& sends_;
};

}  // namespace truss::server
