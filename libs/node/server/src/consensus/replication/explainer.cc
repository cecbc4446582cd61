#include "consensus/replication/explainer.h"

#include <string>
#include <utility>

#include "truss/server/vocabulary.h"

namespace truss::server {

void Explainer::look(const raft::Status& status, MonoTime now) {
  next_look_ = now + election_timeout_;
  if (status.soft_state.role != raft::Role::kLeader) return lags_.clear();
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.progress.id != status.id) look_at_peer(peer);
  }
}

/// Whether to log a follower's state. Appends in flight are normal unless it lacks many entries.
raft::LagReason Explainer::worth_a_word(const raft::PeerStatus& peer) const {
  // Raft resets this flag at each quorum check, so by itself it means nothing.
  if (peer.progress.silent_ticks >= election_ticks_) return raft::LagReason::kInactive;
  if (peer.progress.state == raft::ProgressState::kSnapshot) {
    return raft::LagReason::kWaitingForSnapshot;
  }
  return peer.behind < kFewEntries ? raft::LagReason::kNone : raft::LagReason::kCatchingUp;
}

void Explainer::look_at_peer(const raft::PeerStatus& peer) {
  Lag& lag = lags_[peer.progress.id];
  const raft::LagReason why = worth_a_word(peer);
  const bool lasted = why == std::exchange(lag.seen, why);
  if (!lasted || why == lag.told) return;
  lag.told = why;
  const std::string id = id_text(peer.progress.id);
  if (why == raft::LagReason::kNone) {
    logger_.info("a follower has caught up", {{"remote-peer-id", id}});
  } else {
    logger_.warn(why == raft::LagReason::kInactive ? "a follower does not respond to the leader"
                                                   : "a follower is lagging behind the leader",
                 {{"remote-peer-id", id}, {"reason", raft::reason(why)}, {"entries", peer.behind}});
  }
}

}  // namespace truss::server
