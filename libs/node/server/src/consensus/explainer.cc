#include "consensus/explainer.h"

#include <chrono>
#include <string>
#include <utility>

#include "truss/server/vocabulary.h"

namespace truss::server {
namespace {

double seconds(Duration duration) { return std::chrono::duration<double>(duration).count(); }

}  // namespace

void Explainer::look(const raft::Status& status, MonoTime now) {
  next_look_ = now + election_timeout_;
  look_for_leader(status, now);
  if (status.soft_state.role != raft::Role::kLeader) return lags_.clear();
  for (const raft::PeerStatus& peer : status.peers) {
    if (peer.progress.id != status.id) look_at_peer(peer);
  }
}

void Explainer::look_for_leader(const raft::Status& status, MonoTime now) {
  if (status.no_leader == raft::NoLeaderReason::kHasLeader) return leaderless_since_.reset();
  if (!leaderless_since_) {
    leaderless_since_ = now;
    next_word_ = 3 * election_timeout_;
  }
  const Duration since = now - *leaderless_since_;
  if (since < next_word_) return;
  next_word_ = 2 * since;
  logger_.warn("this member has no leader", {{"reason", raft::reason(status.no_leader)},
                                             {"seconds", seconds(since)},
                                             {"term", status.hard_state.term.value()},
                                             {"voters", std::uint64_t{status.config.voters.size()}},
                                             {"votes", std::uint64_t{status.votes.granted}},
                                             {"refusals", std::uint64_t{status.votes.refused}}});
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
    logger_.warn("a follower is lagging behind the leader",
                 {{"remote-peer-id", id}, {"reason", raft::reason(why)}, {"entries", peer.behind}});
  }
}

void Explainer::stopped_leading(const raft::BasicStatus& status) {
  logger_.info(
      "this member is no longer the leader",
      {{"reason", raft::reason(status.stepped_down)}, {"term", status.hard_state.term.value()}});
}

}  // namespace truss::server
