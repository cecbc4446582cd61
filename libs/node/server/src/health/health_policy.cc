#include "health/health_policy.h"

#include <algorithm>
#include <iterator>

/// Decides from the health of this member and its peers whether the member should hand over
/// leadership, turn clients away, or raise a NOSPACE alarm. Conditions are ordered: healthy,
/// degraded, failing. A delay fault, such as a slow disk, is a matter of degree, unlike corruption.
namespace truss::server {
namespace {

// --- Comparisons with the peers --------------------------------------------------------------

bool can_serve(const PeerHealth& peer) {
  return peer.reachable && peer.condition != Condition::kFailing;
}
bool cannot_serve(const PeerHealth& peer) { return peer.reachable && !can_serve(peer); }
bool has_disk_space(const PeerHealth& peer) { return peer.reachable && !peer.disk_full; }

/// Whether the peers for which `counts` holds, and this member if `with_self`, are a majority of
/// the voters. Returns nullopt if that can still depend on a response.
template <class Predicate>
std::optional<bool> is_majority(const HealthInputs& inputs, Predicate counts,
                                bool with_self = false) {
  if (inputs.voters == 0) return std::nullopt;
  const bool self_votes = with_self && inputs.voters > inputs.peers.size();
  const auto counted = static_cast<std::size_t>(std::ranges::count_if(inputs.peers, counts));
  if (counted + (self_votes ? 1 : 0) > inputs.voters / 2) return true;
  return std::ranges::all_of(inputs.peers, &PeerHealth::known) ? std::optional(false)
                                                               : std::nullopt;
}

/// A member that turns clients away counts as failing until it has caught up.
Condition own_condition(const HealthInputs& inputs) {
  return inputs.turns_away ? Condition::kFailing : std::ranges::max(inputs.faults);
}

/// Returns whether `peer` is clearly healthier than this member. If this member's worst faults are
/// all delays, the peer must have both a better condition and much shorter delays.
bool is_better_off(const HealthInputs& inputs, const PeerHealth& peer) {
  // Members that share an overloaded machine or disk cross a threshold at different moments, but
  // their delays are similar. A peer's delays must therefore be this many times shorter.
  constexpr int kClearlyShorterFactor = 4;
  // A thread that waits for the CPU looks like one that waits for its disk. It can wait this many
  // times longer than the raft thread, whose waits are measured, because it runs for longer.
  constexpr int kCpuWaitFactor = 8;
  const Condition own = own_condition(inputs);
  if (!peer.reachable || peer.condition >= own) return false;
  const bool worst_is_not_a_delay = std::ranges::any_of(
      kFaults, [&](Fault fault) { return !is_delay_fault(fault) && inputs.of(fault) == own; });
  if (worst_is_not_a_delay || inputs.delay == Duration{}) return true;
  // Subtract the part of the delay that waiting for the CPU could explain.
  const Duration certain_delay =
      std::max(inputs.cpu_wait, inputs.delay - kCpuWaitFactor * inputs.cpu_wait);
  return peer.delay * kClearlyShorterFactor <= certain_delay;
}

// --- The policy ------------------------------------------------------------------------------

HealthDecision::Leadership decide_leadership(const HealthInputs& inputs) {
  // These faults are certainly local. The other delays may move with the leadership.
  const bool unable = inputs.has(Fault::kDivergence) || inputs.has(Fault::kDeletedWal) ||
                      inputs.has(Fault::kCorruption) || inputs.has(Fault::kRecovery) ||
                      inputs.has(Fault::kDiskFull) ||
                      inputs.of(Fault::kSlowWal) == Condition::kFailing;
  // A link that is merely slow is as slow from its other end, so it is no reason to hand over.
  const bool slow = inputs.has(Fault::kSlowWal) || inputs.has(Fault::kSlowDatabase) ||
                    inputs.has(Fault::kCpuStarved) || inputs.has(Fault::kApplyBacklog) ||
                    inputs.of(Fault::kSlowLink) == Condition::kFailing;
  HealthDecision::Leadership out{.yields = unable || slow};
  std::ranges::copy_if(inputs.peers, std::back_inserter(out.successors),
                       [&](const PeerHealth& peer) { return is_better_off(inputs, peer); });
  // A successor needs this member's vote if the others are no quorum. That vote takes a WAL sync
  // and some CPU time, and every commit would still wait for them afterwards.
  out.needs_quorum =
      inputs.has(Fault::kSlowWal) || inputs.has(Fault::kCpuStarved) || inputs.has(Fault::kSlowLink);
  // The leader waits this long before it hands over, so that the peers' health and lag are known.
  out.wait = 2 * inputs.heartbeat;
  // A successor must acknowledge entries within this time.
  out.longest_ack = inputs.election_timeout - inputs.heartbeat;
  if (unable) return out;
  // A member of etcd does not report a slow disk, so its acknowledgements must be prompt.
  out.longest_ack = std::min(inputs.delay / 4, inputs.election_timeout / 2);
  // Clients do not notice a slow WAL, so there is time to see if the peers' disks are slow too.
  if (inputs.has(Fault::kSlowWal)) out.wait = std::max(out.wait, inputs.election_timeout * 3 / 5);
  // If leading is what makes a member slow, leadership must not circle through the cluster.
  if (inputs.handovers > 1)
    out.wait = inputs.election_timeout * (1 << std::min(inputs.handovers, 5));
  return out;
}

/// Returns whether to turn clients away, and how long that verdict must last to take effect. A
/// serving member turns them away if it fails requests and a majority is better off. It accepts
/// them again when it has caught up, or when the other voters cannot serve them.
HealthDecision::Clients decide_clients(const HealthInputs& inputs) {
  if (!inputs.may_turn_away) return {};
  const bool failing = fails_requests(inputs);
  if (!inputs.turns_away) {
    // The peers must look better in two polls, because a shared fault reaches them a moment later.
    const auto better = [&](const PeerHealth& peer) { return is_better_off(inputs, peer); };
    return {failing && is_majority(inputs, better).value_or(false), 3 * inputs.heartbeat};
  }
  if (!failing && inputs.caught_up) return {false, Duration{}};
  // A failing member is better than none, but one lost query must not bring the clients back.
  return {is_majority(inputs, can_serve).value_or(false), 2 * inputs.election_timeout};
}

/// A voter that does not respond counts neither as full nor as having space.
HealthDecision::Writes decide_writes(const HealthInputs& inputs) {
  HealthDecision::Writes out{.others_have_space = is_majority(inputs, has_disk_space)};
  out.dispensable = inputs.disk_full && out.others_have_space.value_or(false);
  out.majority_is_full =
      inputs.disk_full && is_majority(inputs, &PeerHealth::disk_full, true).value_or(false);
  out.all_reachable = std::ranges::all_of(inputs.peers, &PeerHealth::reachable);
  const std::optional<bool> quorum_has_space =
      is_majority(inputs, has_disk_space, !inputs.disk_full);
  if (!quorum_has_space) return out;
  out.alarms.emplace();
  // The alarm blocks puts everywhere, so it is the last resort. A single voter needs none, because
  // it rejects all puts by itself.
  if (*quorum_has_space || inputs.voters == 1) return out;
  if (inputs.disk_full && inputs.voters > inputs.peers.size()) out.alarms->push_back(inputs.self);
  for (const PeerHealth& peer : inputs.peers) {
    if (!has_disk_space(peer)) out.alarms->push_back(peer.id);
  }
  return out;
}

}  // namespace

/// A delay alone proves nothing: applying entries before their sync hides a stalled disk, and
/// etcd's clients tolerate any delay below the request timeout. A delay therefore counts only if it
/// reaches that timeout and a read is actually waiting.
bool fails_requests(const HealthInputs& inputs) {
  const bool times_out = inputs.read_wait >= inputs.election_timeout / 2 &&
                         std::max(inputs.read_wait, inputs.present_delay) >= inputs.request_timeout;
  return std::ranges::any_of(kFaults, [&](Fault fault) {
    return inputs.of(fault) == Condition::kFailing && (times_out || !is_delay_fault(fault));
  });
}

HealthDecision decide_health(const HealthInputs& facts) {
  return {own_condition(facts), decide_leadership(facts), decide_clients(facts),
          decide_writes(facts)};
}

/// A failing peer can turn its clients away only if a majority can serve them. If that majority
/// needs this member, a long cooldown does more harm than flapping would.
Duration longest_cooldown(const HealthInputs& facts, Fault fault) {
  const bool needed = std::ranges::any_of(facts.peers, cannot_serve) &&
                      !is_majority(facts, can_serve).value_or(true);
  if (!needed) return Duration::max();
  // A full peer rejects every write, so even a member that was slow a moment ago serves better.
  const bool peer_is_full = std::ranges::any_of(facts.peers, &PeerHealth::disk_full);
  return (peer_is_full && is_delay_fault(fault) ? 1 : kCooldownTimeouts) * facts.election_timeout;
}

}  // namespace truss::server
