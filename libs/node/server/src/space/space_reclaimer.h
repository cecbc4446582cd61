#pragma once

#include <cstdint>

#include "consensus/context/state_machine.h"
#include "state/this_member.h"
#include "truss/mvcc/backend.h"
#include "upkeep/purger.h"

namespace truss::server {

/// Frees the space that a member occupies but does not need. Lives on: space executor.
class SpaceReclaimer {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    Executor& purge_executor;
    mvcc::Backend& backend;
    StateMachine& machine;
  };
  explicit SpaceReclaimer(Dependencies dependencies);

  /// Takes the next step towards a WAL of one segment.
  void purge_wal();
  /// Defragments the database if that frees enough space.
  void shrink_database();

 private:
  bool must_keep_wal() const;
  void request_snapshot(raft::Index tail_start);
  void rewrite_older_root();

  const Dependencies p_;
  ThisMember& member_;
  Purger purger_;
  raft::Index snapshot_requested_at_;
  MonoTime next_snapshot_;
  raft::Index older_root_;  ///< both roots of the database have reached this entry
  bool rewriting_ = false;
  MonoTime next_shrink_;
  std::uint64_t in_use_at_shrink_ = 0;
};

}  // namespace truss::server
