#pragma once

#include <vector>

#include "truss/raft/types.h"

namespace truss::server {

/// Takes out acknowledgements of entries that a later one to the same member, of the same term,
/// makes needless: it says all that they said. Everything else keeps its place.
void drop_outdated_acks(std::vector<raft::Message>& messages);

/// Keeps back the acknowledgement of a message that only told of a new commit index: it repeats the
/// one before, and costs both ends a turn for each lone put. Never two in a row, so a leader that
/// asks again (it may have lost the first) has its answer by the next heartbeat.
/// Lives on: raft thread.
class RepeatedAcks {
 public:
  /// `committed`: what this member knows now.
  void drop(std::vector<raft::Message>& messages, raft::Index committed);

 private:
  bool repeats(const raft::Message& ack, raft::Index committed);

  raft::NodeId to_;
  raft::Term term_;
  raft::Index index_;
  raft::Index committed_;  ///< when that was acknowledged
  bool dropped_ = false;   ///< the last one
};

}  // namespace truss::server
