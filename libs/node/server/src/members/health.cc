#include "members/health.h"

#include <algorithm>
#include <utility>

namespace truss::server {
namespace {

constexpr int kLongestHoldFactor = 16;
/// A fault that returns within this many holds counts as the same intermittent fault.
constexpr int kHoldsOfRelapse = 4;
/// A peer's delays must be this many times shorter. Members that share an overloaded machine or
/// disk cross a threshold at different moments, but their delays are similar.
constexpr int kClearlyShorterFactor = 4;
/// A thread that waits for the CPU looks like one that waits for its disk. It can wait this many
/// times longer than the raft thread, whose waits are measured, because it runs for longer.
constexpr int kCpuWaitFactor = 8;

bool is_failing_peer(const PeerHealth& peer) {
  return peer.reachable && peer.condition == Condition::kFailing;
}

bool can_serve(const PeerHealth& peer) {
  return peer.reachable && peer.condition != Condition::kFailing;
}

}  // namespace

Condition Health::Record::held(MonoTime now) const {
  if (now < failing_until) return Condition::kFailing;
  return std::max(reported, now < degraded_until ? Condition::kDegraded : Condition::kHealthy);
}

Health::Health(const Clock& clock, Duration election_timeout)
    : clock_(clock), least_hold_(kHoldTimeouts * election_timeout) {}

void Health::report(Fault fault, Condition condition, Evidence evidence) {
  const std::lock_guard lock(mutex_);
  const MonoTime now = clock_.now();
  Record& record = records_.at(static_cast<std::size_t>(fault));
  if (record.reported >= Condition::kDegraded) record.degraded_until = now + record.hold;
  if (record.reported == Condition::kFailing) {
    const Duration hold = record.hold > least_hold_ ? record.hold : Duration{};
    record.failing_until = std::max(record.failing_until, now + hold);
  }
  const Condition before = record.held(now);
  if (condition > before) begin(record, condition, now);
  // A leader observes only once that its link is broken, when it loses leadership because of it.
  if (fault == Fault::kSlowLink && condition > before && condition == Condition::kFailing &&
      state() != ServingState::kNotServing) {
    record.failing_until = now + record.hold;
  }
  record.reported = condition;
  record.latest = evidence.delay;
  if (evidence.delay >= record.peak || now - record.peak_at > least_hold_) {
    record.peak = evidence.delay;
    record.peak_at = now;
  }
  const bool as_bad = condition == before && evidence.delay >= record.worst.delay;
  if (condition > before || (as_bad && condition != Condition::kHealthy)) {
    record.worst = std::move(evidence);
  }
  if (condition > before && worsened_) worsened_();
}

void Health::begin(Record& record, Condition condition, MonoTime now) const {
  const MonoTime ended =
      condition == Condition::kFailing ? record.failing_until : record.degraded_until;
  const bool relapse = ended != MonoTime{} && now - ended < kHoldsOfRelapse * record.hold;
  const bool is_new = record.held(now) == Condition::kHealthy;
  if (is_new) record.since = now;
  // While the clients are still away, they do not notice that the fault has returned.
  if (state() == ServingState::kNotServing && relapse) return;
  // A fault that begins as degraded and then gets worse has returned only once.
  if (relapse && (is_new || ended > record.since)) {
    record.hold = std::min(2 * record.hold, kLongestHoldFactor * least_hold_);
  } else if (is_new) {
    record.hold = least_hold_;
  }
}

Condition Health::condition_at(MonoTime now) const {
  if (state() == ServingState::kNotServing) return Condition::kFailing;
  Condition worst = Condition::kHealthy;
  for (const Record& record : records_) worst = std::max(worst, record.held(now));
  return worst;
}

Duration Health::delay_at(MonoTime now) const {
  Duration longest{};
  for (const Record& record : records_) {
    const bool recent = now - record.peak_at <= least_hold_;
    longest = std::max(longest, recent ? record.peak : record.latest);
    if (record.held(now) != Condition::kHealthy) longest = std::max(longest, record.worst.delay);
  }
  return longest;
}

Condition Health::condition() const {
  const std::lock_guard lock(mutex_);
  return condition_at(clock_.now());
}

Duration Health::delay() const {
  const std::lock_guard lock(mutex_);
  return delay_at(clock_.now());
}

bool Health::has(Fault fault) const {
  const std::lock_guard lock(mutex_);
  return records_.at(static_cast<std::size_t>(fault)).held(clock_.now()) != Condition::kHealthy;
}

std::vector<ActiveFault> Health::faults() const {
  const std::lock_guard lock(mutex_);
  const MonoTime now = clock_.now();
  std::vector<ActiveFault> active;
  for (const Fault fault : kFaults) {
    const Record& record = records_.at(static_cast<std::size_t>(fault));
    const Condition held = record.held(now);
    if (held != Condition::kHealthy) active.push_back({fault, held, record.worst, record.since});
  }
  return active;
}

std::vector<PeerHealth> Health::peers() const {
  const std::lock_guard lock(mutex_);
  return peers_;
}

bool Health::is_better_off(const PeerHealth& peer, MonoTime now) const {
  const Condition own = condition_at(now);
  if (peer.is_learner || !peer.reachable || peer.condition >= own) return false;
  const bool beyond_comparison = std::ranges::any_of(kFaults, [&](Fault fault) {
    return !is_delay_fault(fault) && records_.at(static_cast<std::size_t>(fault)).held(now) == own;
  });
  const Duration own_delay = delay_at(now);
  if (beyond_comparison || own_delay == Duration{}) return true;
  const Record& cpu = records_.at(static_cast<std::size_t>(Fault::kCpuStarved));
  const Duration cpu_wait = now - cpu.peak_at <= least_hold_ ? cpu.peak : cpu.latest;
  const Duration certain = std::max(cpu_wait, own_delay - kCpuWaitFactor * cpu_wait);
  return peer.delay * kClearlyShorterFactor <= certain;
}

std::vector<raft::NodeId> Health::healthier_voters() const {
  const std::lock_guard lock(mutex_);
  const MonoTime now = clock_.now();
  std::vector<raft::NodeId> ids;
  for (const PeerHealth& peer : peers_) {
    if (is_better_off(peer, now)) ids.push_back(peer.id);
  }
  return ids;
}

std::optional<bool> Health::majority_of(
    const std::function<bool(const PeerHealth&)>& counts) const {
  if (voters_ == 0) return std::nullopt;
  std::size_t counted = 0;
  std::size_t known = 0;
  for (const PeerHealth& peer : peers_) {
    if (peer.is_learner) continue;
    ++known;
    if (counts(peer)) ++counted;
  }
  if (counted > voters_ / 2) return true;
  return known < other_voters_ ? std::nullopt : std::optional(false);
}

std::optional<bool> Health::majority_has_space() const {
  const std::lock_guard lock(mutex_);
  return majority_of([](const PeerHealth& peer) { return peer.reachable && !peer.disk_full; });
}

bool Health::majority_serves_better() const {
  const std::lock_guard lock(mutex_);
  const MonoTime now = clock_.now();
  return majority_of([&](const PeerHealth& peer) { return is_better_off(peer, now); })
      .value_or(false);
}

bool Health::majority_can_serve() const {
  const std::lock_guard lock(mutex_);
  return majority_of(can_serve).value_or(false);
}

void Health::on_worsened(std::function<void()> worsened) {
  const std::lock_guard lock(mutex_);
  worsened_ = std::move(worsened);
}

void Health::set_peers(std::vector<PeerHealth> peers, std::size_t voters,
                       std::size_t other_voters) {
  const std::lock_guard lock(mutex_);
  peers_ = std::move(peers);
  voters_ = voters;
  other_voters_ = other_voters;
  // A failing peer can turn its clients away only if a majority can serve them. If that majority
  // needs this member, a long hold does more harm than flapping would.
  if (std::ranges::none_of(peers_, is_failing_peer) || majority_of(can_serve).value_or(true)) {
    return;
  }
  const MonoTime now = clock_.now();
  // A full peer rejects every write, so even a member that was slow a moment ago serves better.
  const bool peer_is_full = std::ranges::any_of(peers_, &PeerHealth::disk_full);
  for (const Fault fault : kFaults) {
    Record& record = records_.at(static_cast<std::size_t>(fault));
    const Duration quiet =
        peer_is_full && is_delay_fault(fault) ? least_hold_ / kHoldTimeouts : least_hold_;
    const auto shorten = [&](MonoTime& until) {
      const MonoTime last_observed = until - record.hold;
      if (now < until && now - last_observed >= quiet) until = now;
    };
    shorten(record.failing_until);
    shorten(record.degraded_until);
  }
}

}  // namespace truss::server
