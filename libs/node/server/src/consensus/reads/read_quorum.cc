#include "consensus/reads/read_quorum.h"

#include <algorithm>
#include <utility>

/// Lets a leader of five or more voters confirm a read-index round with only its fastest followers.
/// After each tick, one round asks all followers, and the first quorum to respond becomes
/// `fastest_`. Later rounds hold the heartbeats to the others, and send them only if the round is
/// overdue.
namespace truss::server {

bool ReadQuorum::admit(raft::Message& heartbeat) {
  if (conf_.voters.size() < kMinVoters || heartbeat.context.empty()) return true;
  if (!conf_.voters_outgoing.empty() || !is_voter(self_)) return true;
  // The first heartbeat with a new context begins a round.
  if (rounds_.empty() || rounds_.back().context != heartbeat.context ||
      rounds_.back().term != heartbeat.term) {
    if (rounds_.size() == kMaxRounds) rounds_.pop_front();
    rounds_.push_back({heartbeat.term, heartbeat.context, clock_.now(), fastest_.empty()});
  }
  if (fastest_.empty() || fastest_.contains(heartbeat.to)) return true;
  const raft::NodeId peer = heartbeat.to;
  held_.insert_or_assign(peer, std::move(heartbeat));
  if (timer_ == TimerId::kNone) restart_timer();
  return false;
}

void ReadQuorum::record_response(const raft::Message& response) {
  const auto round = std::ranges::find_if(rounds_, [&](const Round& open) {
    return open.term == response.term && open.context == response.context;
  });
  if (round == rounds_.end() || !is_voter(response.from)) return;
  round->responders.insert(response.from);
  // The leader counts itself, so this many followers complete a quorum.
  if (round->responders.size() < conf_.voters.size() / 2) return;
  const Duration took = clock_.now() - round->began;
  if (round->asks_all && !was_overdue_ && took <= kMaxRound) {
    fastest_ = std::move(round->responders);
    timeout_ = std::max(2 * took, kMinTimeout);
  }
  rounds_.erase(rounds_.begin(), round + 1);
  if (rounds_.empty()) held_.clear();
  restart_timer();
}

void ReadQuorum::tick() {
  fastest_.clear();
  was_overdue_ = false;
}

bool ReadQuorum::is_voter(raft::NodeId id) const {
  return std::ranges::find(conf_.voters, id) != conf_.voters.end();
}

void ReadQuorum::restart_timer() {
  if (timer_ != TimerId::kNone) executor_.cancel(std::exchange(timer_, TimerId::kNone));
  if (held_.empty()) return;
  timer_ = executor_.post_at(rounds_.front().began + timeout_, [this] { release(); });
}

/// Sends the held heartbeats, because the fastest followers have not responded in time.
void ReadQuorum::release() {
  timer_ = TimerId::kNone;
  fastest_.clear();
  was_overdue_ = true;
  std::vector<raft::Message> heartbeats;
  for (auto& [peer, heartbeat] : std::exchange(held_, {}))
    heartbeats.push_back(std::move(heartbeat));
  send_(std::move(heartbeats));
}

}  // namespace truss::server
