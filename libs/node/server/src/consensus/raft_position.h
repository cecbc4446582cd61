#pragma once

#include "truss/raft/snapshot_mark.h"
#include "truss/raft/storage.h"
#include "truss/server/vocabulary.h"

namespace truss::server {

/// The raft loop's progress, as the lost-data guard sees it.
struct RaftPosition {
  const raft::ConfState& conf;
  bool sole_voter;
  raft::Index applied;
};

inline bool asks_vote(const raft::Message& message) {
  return message.type == raft::MessageType::kVote || message.type == raft::MessageType::kPreVote;
}

inline raft::SnapshotMark last_entry_of(const raft::MemoryStorage& log) {
  return {log.last_index(), log.term(log.last_index()).value_or(raft::Term())};
}

}  // namespace truss::server
