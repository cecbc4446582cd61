#include "consensus/handover.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace truss::server {
namespace {

/// The time for all peers to report their health, and for their lag to show.
constexpr Ticks kSettleTicks = 2;
/// The time for a transfer to a voter that acknowledges within a tick.
constexpr Ticks kAttemptTicks = 3;
/// A pause doubles at most this many times.
constexpr int kMostDoublings = 5;
/// After this many election timeouts, earlier handovers no longer delay the next one.
constexpr Ticks kTimeoutsToForget = 600;

Ticks doubled(Ticks ticks, int times) { return ticks << std::min(times, kMostDoublings); }

}  // namespace

Handover::Handover(ThisMember& member)
    : member_(member), election_ticks_(member.config.election_ticks()) {}

/// The others' election timers expire within two timeouts. If that has not produced a leader, a
/// leader with a fault is better than none.
void Handover::tick(raft::RawNode& node, bool link_is_broken, Ticks leader_silent_for) {
  ++now_;
  urgency_ = urgency();
  if (leader_silent_for <= 1) needed_ = false;
  holds_back_ = urgency_ != Urgency::kNone && !needed_ &&
                leader_silent_for < election_ticks_ * 5 / 2 &&
                !member_.health.healthier_voters().empty();
  if (member_.status.is_leader && urgency_ != Urgency::kNone) return lead(node, link_is_broken);
  if (leading_for_ > 0) stop_leading();
}

/// A link that is merely slow is as slow from its other end, so it is no reason to hand over.
Handover::Urgency Handover::urgency() const {
  Urgency worst = Urgency::kNone;
  for (const ActiveFault& active : member_.health.faults()) {
    const bool failing = active.condition == Condition::kFailing;
    if (active.fault == Fault::kSlowLink && !failing) continue;
    const bool local =
        active.fault < Fault::kSlowWal || (active.fault == Fault::kSlowWal && failing);
    worst = std::max(worst, local ? Urgency::kUnable : Urgency::kSlow);
  }
  return worst;
}

/// A member that can still serve accepts a transfer, because a refusal would stall the writes. It
/// also campaigns at once if it has to reject a candidate that needs its vote, unless its links are
/// the problem: its log is then longer only because it could not replicate.
void Handover::on_election_message(const raft::RawNode& node, const raft::Message& message) {
  if (!holds_back_) return;
  if (message.type == raft::MessageType::kTimeoutNow) {
    holds_back_ = member_.health.condition() == Condition::kFailing;
    return;
  }
  const raft::Index last = node.basic_status().last_index;
  const bool behind =
      std::tuple(message.log_term, message.index) < std::tuple(node.term_at(last), last);
  std::vector<raft::NodeId> healthier = member_.health.healthier_voters();
  std::erase(healthier, raft::NodeId(member_.status.leader.load()));  // It may have just failed.
  const bool others_suffice = healthier.size() > node.conf_state().voters.size() / 2;
  needed_ = behind && !others_suffice && !member_.health.has(Fault::kSlowLink);
  holds_back_ = !needed_;
}

void Handover::lead(raft::RawNode& node, bool link_is_broken) {
  const raft::Status status = node.status();
  for (const raft::PeerStatus& peer : status.peers) {
    LagGauge& lag = lags_[peer.progress.id];
    Ticks& slowest = slowest_acks_[peer.progress.id];
    lag.sample(status.last_index, peer.progress.match);
    slowest = std::max(lag.age(), now_ % 2 == 0 ? slowest - 1 : slowest);
  }
  ++leading_for_;
  if (target_ != raft::kNoNode) {
    if (now_ >= deadline_) cancel_attempt(node, status);
    return;
  }
  if (now_ - last_handover_ > kTimeoutsToForget * election_ticks_) recent_handovers_ = 0;
  // If leading is what makes a member slow, leadership must not circle through the cluster.
  const bool repeated = urgency_ == Urgency::kSlow && recent_handovers_ > 1;
  // Clients do not notice a slow WAL, so there is time to see whether the peers' disks are slow
  // too.
  const bool unhurried = urgency_ == Urgency::kSlow && member_.health.has(Fault::kSlowWal);
  const Ticks settle = unhurried ? std::max(election_ticks_ * 3 / 5, kSettleTicks) : kSettleTicks;
  const Ticks wait = repeated ? doubled(election_ticks_, recent_handovers_) : settle;
  if (leading_for_ <= wait || now_ < next_attempt_) return;
  if (status.leader_transferee != raft::kNoNode || !others_form_quorum(status)) return;
  link_is_broken ? abdicate(node, status) : begin_attempt(node, status);
}

void Handover::stop_leading() {
  if (target_ != raft::kNoNode) {
    ++recent_handovers_;
    last_handover_ = now_;
  }
  leading_for_ = next_attempt_ = rounds_ = 0;
  target_ = raft::kNoNode;
  lags_.clear();
  slowest_acks_.clear();
  tried_.clear();
}

/// A successor needs this member's vote if the others are no quorum. That vote takes a WAL sync and
/// some CPU time, and every commit would still wait for them afterwards.
bool Handover::others_form_quorum(const raft::Status& status) const {
  const Health& health = member_.health;
  if (!health.has(Fault::kSlowWal) && !health.has(Fault::kCpuStarved) &&
      !health.has(Fault::kSlowLink)) {
    return true;
  }
  const auto responds = [this](const raft::PeerStatus& peer) {
    return peer.progress.id != member_.id && !peer.progress.learner &&
           std::cmp_less(peer.progress.silent_ticks, election_ticks_);
  };
  return std::cmp_greater(std::ranges::count_if(status.peers, responds),
                          status.config.voters.size() / 2);
}

/// Returns the healthier voters, best first. A member of etcd does not report a slow disk, so a
/// leader that is merely slow also requires prompt acknowledgements.
std::vector<const raft::Progress*> Handover::successors(const raft::Status& status,
                                                        bool any_lag) const {
  const std::vector<raft::NodeId> healthier = member_.health.healthier_voters();
  const Ticks own_delay = member_.health.delay() / member_.config.heartbeat_interval;
  const Ticks longest_ack = urgency_ == Urgency::kSlow
                                ? std::min(own_delay / 4, election_ticks_ / 2)
                                : election_ticks_ - 1;
  std::vector<const raft::Progress*> found;
  for (const raft::PeerStatus& peer : status.peers) {
    const raft::Progress& progress = peer.progress;
    if (progress.learner || std::ranges::count(healthier, progress.id) == 0) continue;
    if (std::cmp_greater(progress.silent_ticks, election_ticks_ / 2)) continue;
    const bool keeps_up = progress.state == raft::ProgressState::kReplicate &&
                          slowest_acks_.at(progress.id) <= longest_ack;
    if (keeps_up || any_lag) found.push_back(&progress);
  }
  std::set<raft::NodeId> unhealthy;
  for (const PeerHealth& peer : member_.health.peers()) {
    if (peer.condition != Condition::kHealthy) unhealthy.insert(peer.id);
  }
  std::ranges::stable_sort(found, std::greater{}, [&](const raft::Progress* progress) {
    return std::tuple(!any_lag && !unhealthy.contains(progress->id), progress->match);
  });
  return found;
}

void Handover::begin_attempt(raft::RawNode& node, const raft::Status& status) {
  for (const raft::Progress* successor : successors(status, false)) {
    if (!tried_.insert(successor->id).second) continue;
    target_ = successor->id;
    const Ticks needed = kAttemptTicks + 2 * slowest_acks_.at(target_);
    deadline_ = now_ + std::min(doubled(needed, rounds_), election_ticks_);
    log_attempt(target_);
    return node.transfer_leader(target_);
  }
  if (tried_.empty()) return;
  tried_.clear();
  next_attempt_ = now_ + doubled(2 * election_ticks_, rounds_++);
}

/// The pause before the next attempt lets the waiting proposals through.
void Handover::cancel_attempt(raft::RawNode& node, const raft::Status& status) {
  member_.logger().warn("a member did not take over leadership in time",
                        {{"to", id_text(target_)}});
  if (status.leader_transferee == target_) node.transfer_leader(member_.id);
  target_ = raft::kNoNode;
  next_attempt_ = now_ + kSettleTicks;
}

/// No follower can receive the end of this member's log, so a regular transfer would never finish.
/// The entries that only this member has are not committed, and the successor replaces them.
void Handover::abdicate(raft::RawNode& node, const raft::Status& status) {
  const auto found = successors(status, true);
  if (found.empty()) return;
  // The successor's links may be broken too, and it may hand leadership back. The voters with all
  // committed entries therefore take turns.
  const auto current = std::ranges::count_if(found, [&](const raft::Progress* progress) {
    return progress->match >= status.hard_state.commit;
  });
  target_ = found[recent_handovers_ % std::max<std::size_t>(current, 1)]->id;
  log_attempt(target_);
  std::vector<raft::Message> request(1);
  request[0].type = raft::MessageType::kTimeoutNow;
  request[0].from = member_.id;
  request[0].to = target_;
  request[0].term = status.hard_state.term;
  member_.env.transport.send(std::move(request));
  node.step_down();
}

void Handover::log_attempt(raft::NodeId to) {
  member_.logger().warn("transferring leadership to a healthier member",
                        {{"to", id_text(to)}, {"cause", describe(member_.health.status())}});
}

}  // namespace truss::server
