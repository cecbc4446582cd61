#include "consensus/raft_loop.h"

/// A leader whose disk is dead makes room for another. Its heartbeats need no disk, so nobody else
/// would notice, and nothing that waits for its own log would ever be answered.
namespace truss::server {

void RaftLoop::check_disk(MonoTime now) {
  if (disk_.dead(now) != disk_dead_) note_disk(!disk_dead_, now);
  if (disk_dead_ && soft_.role == raft::Role::kLeader && !sole_voter()) give_up_lead(now);
}

/// With a dead disk a member may follow, but not stand: others' votes alone would make it leader.
void RaftLoop::note_disk(bool dead, MonoTime now) {
  disk_dead_ = dead;
  status_.disk_dead = dead;
  handing_over_since_.reset();
  node_->allow_campaigns(!dead && lost_data_.may_campaign());
  if (!dead) return logger_.warn("the disk that holds the write-ahead log is responding again", {});
  logger_.error(
      "the disk that holds the write-ahead log is not responding; this member cannot be the leader "
      "until the disk recovers",
      {{"waiting", std::chrono::duration<double>(disk_.waiting(now)).count()},
       {"leads", soft_.role == raft::Role::kLeader}});
}

void RaftLoop::give_up_lead(MonoTime now) {
  const auto candidates = node_->transfer_candidates();
  if (!handing_over_since_ && !candidates.empty()) {
    handing_over_since_ = now;
    logger_.error("transferring leadership because this leader's disk is not responding",
                  {{"to", id_text(candidates.front())}});
    return node_->transfer_leader(candidates.front());
  }
  if (handing_over_since_ && now - *handing_over_since_ <= election_timeout_) return;
  logger_.error(
      "stepping down because this leader's disk is not responding and no other member took over",
      {});
  handing_over_since_.reset();
  node_->step_down();
}

}  // namespace truss::server
