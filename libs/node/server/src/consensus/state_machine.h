#pragma once

#include <vector>

#include "truss/raft/types.h"

namespace truss::server {

/// Committed entries, with what raft wants to hear back once they are applied; or a snapshot of the
/// leader, durable in the log, to be taken over.
struct ApplyJob {
  std::vector<raft::Entry> entries;
  std::vector<raft::Message> responses;
  raft::Snapshot snapshot{};  ///< empty: none
};

/// What the members agree on entries for: the raft paper's state machine, as raft sees it. Here it
/// is the ApplyLoop.
class StateMachine {
 public:
  virtual ~StateMachine() = default;
  /// Entries are committed: applies them, in the order of the calls. Thread: raft.
  virtual void apply(ApplyJob job) = 0;
  /// A follower is to get a snapshot: fills the MsgSnap with the state as it is when its turn
  /// comes, and sends it. False, and nothing taken: not now. Thread: raft.
  virtual bool send_snapshot(raft::Message message) = 0;
};

}  // namespace truss::server
