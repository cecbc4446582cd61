#pragma once

#include <vector>

#include "truss/raft/types.h"

namespace truss::server {

/// Work for the state machine: either committed entries, with the messages to return to raft once
/// they are applied, or a snapshot from the leader that is already durable in the log.
struct ApplyJob {
  std::vector<raft::Entry> entries;
  std::vector<raft::Message> responses;
  raft::Snapshot snapshot{};  ///< empty: none
};

/// The replicated state machine of the raft paper, as the raft loop sees it. ApplyLoop implements
/// it.
class StateMachine {
 public:
  virtual ~StateMachine() = default;
  /// Applies committed entries or a snapshot, in the order of the calls. Thread: raft.
  virtual void apply(ApplyJob job) = 0;
  /// Queues a MsgSnap for a follower. When its turn comes, the message is filled with the current
  /// state and sent. Returns false if the message cannot be queued now. Thread: raft.
  virtual bool send_snapshot(raft::Message message) = 0;
};

}  // namespace truss::server
