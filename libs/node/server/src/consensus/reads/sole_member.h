#pragma once

#include <algorithm>

#include "consensus/context/raft_context.h"

namespace truss::server {

/// The shortcuts of a cluster of one: it skips the election timeout and the read index.
/// Executor: raft.
class SoleMember {
 public:
  explicit SoleMember(RaftContext& raft) : raft_(raft) {}

  /// Starts an election if no other member can be the leader. That is known only after the
  /// membership changes that were committed before the start have been applied.
  void campaign() {
    const bool idle =
        raft_.soft.leader == raft::kNoNode && raft_.soft.role == raft::Role::kFollower;
    if (idle && raft_.is_sole_voter() && raft_.applied >= raft_.commit_at_start)
      raft_.node->campaign();
  }
  void record_membership_change() { shared_commit_ = raft_.node->basic_status().hard_state.commit; }

  /// Whether a read needs no read index, because no other member can have acknowledged a write that
  /// this member has not applied. Any other member, even a learner, can apply a committed entry
  /// first. So can a former member, for the entries that were committed before it left, and so can
  /// the leader of an earlier term.
  bool may_skip_read_index() const {
    return raft_.is_leader() && raft_.is_sole_voter() && raft_.conf.learners.empty() &&
           raft_.applied >= std::max(raft_.first_own, shared_commit_);
  }

 private:
  RaftContext& raft_;
  raft::Index shared_commit_;  // the commit index at the last membership change
};

}  // namespace truss::server
