#include "consensus/failover/faulty_leader.h"

#include <algorithm>
#include <tuple>
#include <utility>

/// The health policy (`verdict_`) says whether this member should yield because of a fault, and
/// lists healthier voters (successors). A leader that yields attempts a transfer to one successor
/// (`target_`) at a time, each with a deadline. A "round" tries each successor once, and the
/// deadlines and pauses double with each round. A follower "holds back": it does not campaign.
namespace truss::server {
namespace {

/// The pause after a cancelled attempt, which lets the waiting proposals through.
constexpr Ticks kPauseTicks = 2;
/// The time for a transfer to a voter that acknowledges within a tick.
constexpr Ticks kAttemptTicks = 3;
/// A pause doubles at most this many times.
constexpr int kMaxDoublings = 5;

/// Returns `ticks` doubled `times` times, up to the limit.
Ticks doubled(Ticks ticks, int times) { return ticks << std::min(times, kMaxDoublings); }

}  // namespace

FaultyLeaderTransfer::FaultyLeaderTransfer(ThisMember& member)
    : member_(member), election_ticks_(member.config.election_ticks()) {}

/// The other members' election timers expire within two timeouts. If that has not produced a
/// leader, this member stops holding back, because a leader with a fault is better than none.
void FaultyLeaderTransfer::tick(raft::RawNode& node, bool link_is_broken, Ticks leader_silent_for) {
  ++now_;
  verdict_ = member_.health.verdict().leadership;
  if (leader_silent_for <= 1) needed_ = false;
  holds_back_ = verdict_.yields && !verdict_.successors.empty() && !needed_ &&
                leader_silent_for < election_ticks_ * 5 / 2;
  if (member_.status.is_leader && verdict_.yields) return lead(node, link_is_broken);
  if (leading_for_ > 0) stop_leading();
}

/// Ends the holding back in two cases:
/// - A transfer arrives and the member can still serve. A refusal would stall the writes.
/// - The member must reject a candidate that is behind and needs its vote (`needed_`). That does
///   not apply if its links are the problem: its log is then longer only because it could not
///   replicate.
void FaultyLeaderTransfer::on_election_message(const raft::RawNode& node,
                                               const raft::Message& message) {
  if (!holds_back_) return;
  if (message.type == raft::MessageType::kTimeoutNow) {
    holds_back_ = member_.health.condition() == Condition::kFailing;
    return;
  }
  const raft::Index last = node.basic_status().last_index;
  const bool behind =
      std::tuple(message.log_term, message.index) < std::tuple(node.term_at(last), last);
  std::vector<PeerHealth> healthier = member_.health.verdict().leadership.successors;
  // The leader may have just failed.
  const raft::NodeId leader(member_.status.leader.load());
  std::erase_if(healthier, [leader](const PeerHealth& peer) { return peer.id == leader; });
  const bool others_suffice = healthier.size() > node.conf_state().voters.size() / 2;
  needed_ = behind && !others_suffice && !member_.health.has(Fault::kSlowLink);
  holds_back_ = !needed_;
}

/// Runs one tick of a leader that should yield.
void FaultyLeaderTransfer::lead(raft::RawNode& node, bool link_is_broken) {
  const raft::Status status = node.status();
  for (const raft::PeerStatus& peer : status.peers) {
    LagGauge& lag = lags_[peer.progress.id];
    Ticks& slowest = slowest_acks_[peer.progress.id];
    lag.sample(status.last_index, peer.progress.match);
    // `slowest` is the peer's peak acknowledgment delay. It decays by one every two ticks.
    slowest = std::max(lag.age(), now_ % 2 == 0 ? slowest - 1 : slowest);
  }
  ++leading_for_;
  if (target_ != raft::kNoNode) {
    // Raft tells the target to campaign once it has all entries. The deadline is then extended
    // once, by `vote_time_`, because a write accepted during that election would be lost.
    const bool campaigns = std::ranges::any_of(status.peers, [&](const raft::PeerStatus& peer) {
      return peer.progress.id == target_ && peer.progress.match == status.last_index;
    });
    if (campaigns) deadline_ = std::max(deadline_, now_ + std::exchange(vote_time_, 0));
    if (now_ >= deadline_) cancel_attempt(node, status);
    return;
  }
  if (leading_for_ <= verdict_.wait / member_.config.heartbeat_interval) return;
  if (now_ < next_attempt_ || status.leader_transferee != raft::kNoNode) return;
  if (verdict_.needs_quorum && !others_form_quorum(status)) return;
  link_is_broken ? abdicate(node, status) : begin_attempt(node, status);
}

void FaultyLeaderTransfer::stop_leading() {
  if (target_ != raft::kNoNode) member_.health.record_handover();
  leading_for_ = next_attempt_ = rounds_ = 0;
  target_ = raft::kNoNode;
  lags_.clear();
  slowest_acks_.clear();
  tried_.clear();
}

bool FaultyLeaderTransfer::others_form_quorum(const raft::Status& status) const {
  const auto responds = [this](const raft::PeerStatus& peer) {
    return peer.progress.id != member_.id && !peer.progress.learner &&
           std::cmp_less(peer.progress.silent_ticks, election_ticks_);
  };
  return std::cmp_greater(std::ranges::count_if(status.peers, responds),
                          status.config.voters.size() / 2);
}

/// Returns the policy's successors that have responded recently, best first. Unless `any_lag` is
/// true, they must also keep up with replication.
std::vector<const raft::Progress*> FaultyLeaderTransfer::successors(const raft::Status& status,
                                                                    bool any_lag) const {
  const Ticks longest_ack = verdict_.longest_ack / member_.config.heartbeat_interval;
  std::vector<const raft::Progress*> found;
  std::set<raft::NodeId> unhealthy;
  for (const raft::PeerStatus& peer : status.peers) {
    const raft::Progress& progress = peer.progress;
    const auto health = std::ranges::find(verdict_.successors, progress.id, &PeerHealth::id);
    if (progress.learner || health == verdict_.successors.end()) continue;
    if (std::cmp_greater(progress.silent_ticks, election_ticks_ / 2)) continue;
    const bool keeps_up = progress.state == raft::ProgressState::kReplicate &&
                          slowest_acks_.at(progress.id) <= longest_ack;
    if (keeps_up || any_lag) found.push_back(&progress);
    if (health->condition != Condition::kHealthy) unhealthy.insert(progress.id);
  }
  std::ranges::stable_sort(found, std::greater{}, [&](const raft::Progress* progress) {
    return std::tuple(!any_lag && !unhealthy.contains(progress->id), progress->match);
  });
  return found;
}

void FaultyLeaderTransfer::begin_attempt(raft::RawNode& node, const raft::Status& status) {
  for (const raft::Progress* successor : successors(status, false)) {
    if (!tried_.insert(successor->id).second) continue;
    target_ = successor->id;
    const Ticks needed = kAttemptTicks + 2 * slowest_acks_.at(target_);
    deadline_ = now_ + std::min(doubled(needed, rounds_), election_ticks_);
    vote_time_ = successor->match < status.last_index ? needed : 0;
    log_attempt(target_);
    return node.transfer_leader(target_);
  }
  if (tried_.empty()) return;
  tried_.clear();
  next_attempt_ = now_ + doubled(2 * election_ticks_, rounds_++);
}

void FaultyLeaderTransfer::cancel_attempt(raft::RawNode& node, const raft::Status& status) {
  member_.logger().warn("a member did not take over leadership in time",
                        {{"to", id_text(target_)}});
  if (status.leader_transferee == target_) node.transfer_leader(member_.id);
  target_ = raft::kNoNode;
  next_attempt_ = now_ + kPauseTicks;
}

/// No follower can receive the end of this member's log, so a regular transfer would never finish.
/// The entries that only this member has are not committed, and the successor replaces them.
void FaultyLeaderTransfer::abdicate(raft::RawNode& node, const raft::Status& status) {
  const auto found = successors(status, true);
  if (found.empty()) return;
  // The successor's links may be broken too, and it may hand leadership back. The voters with all
  // committed entries therefore take turns.
  const auto current = std::ranges::count_if(found, [&](const raft::Progress* progress) {
    return progress->match >= status.hard_state.commit;
  });
  target_ = found[abdications_++ % std::max<std::size_t>(current, 1)]->id;
  log_attempt(target_);
  std::vector<raft::Message> request(1);
  request[0].type = raft::MessageType::kTimeoutNow;
  request[0].from = member_.id;
  request[0].to = target_;
  request[0].term = status.hard_state.term;
  member_.env.transport.send(std::move(request));
  node.step_down();
}

void FaultyLeaderTransfer::log_attempt(raft::NodeId to) {
  member_.logger().warn("transferring leadership to a healthier member",
                        {{"to", id_text(to)}, {"cause", describe(member_.health.status())}});
}

}  // namespace truss::server
