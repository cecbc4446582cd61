#include "health/health.h"

#include <algorithm>
#include <utility>

/// Each kind of fault has a Record, whose condition is healthy, degraded or failing. A fault that
/// returns soon (a relapse) doubles its cooldown, so that leadership and clients do not move back
/// and forth. A handover is a leadership transfer because of a fault.
namespace truss::server {
namespace {

/// A cooldown is at most this many times as long as the first one.
constexpr int kLongestCooldownFactor = 16;
/// A fault that returns within this many cooldowns counts as the same intermittent fault.
constexpr int kRelapseWindowCooldowns = 4;
/// After this many election timeouts, a handover is no longer recent.
constexpr int kTimeoutsToForget = 600;

}  // namespace

Condition Health::Record::held(MonoTime now) const {
  if (now < failing_until) return Condition::kFailing;
  return std::max(reported, now < degraded_until ? Condition::kDegraded : Condition::kHealthy);
}

Health::Health(const Clock& clock, raft::NodeId self, const Config& config)
    : clock_(clock),
      min_cooldown_(kCooldownTimeouts * config.election_timeout),
      stored_{.self = self,
              .heartbeat = config.heartbeat_interval,
              .election_timeout = config.election_timeout,
              .request_timeout = config.request_timeout(),
              .may_turn_away = config.turn_clients_away} {}

void Health::report(Fault fault, Condition condition, FaultDetails evidence) {
  const std::lock_guard lock(mutex_);
  const MonoTime now = clock_.now();
  Record& record = records_.at(static_cast<std::size_t>(fault));
  if (record.reported >= Condition::kDegraded) record.degraded_until = now + record.cooldown;
  if (record.reported == Condition::kFailing) {
    // The failing condition persists only for a fault that has returned, and so has a longer
    // cooldown.
    const Duration cooldown = record.cooldown > min_cooldown_ ? record.cooldown : Duration{};
    record.failing_until = std::max(record.failing_until, now + cooldown);
  }
  const Condition before = record.held(now);
  if (condition > before) begin(record, condition, now);
  // A leader observes only once that its link is broken, when it loses leadership because of it.
  if (fault == Fault::kSlowLink && condition > before && condition == Condition::kFailing &&
      state() != ServingState::kNotServing) {
    record.failing_until = now + record.cooldown;
  }
  record.reported = condition;
  record.latest = evidence.delay;
  if (evidence.delay >= record.peak || now - record.peak_at > min_cooldown_) {
    record.peak = evidence.delay;
    record.peak_at = now;
  }
  const bool as_bad = condition == before && evidence.delay >= record.worst.delay;
  if (condition > before || (as_bad && condition != Condition::kHealthy)) {
    record.worst = std::move(evidence);
  }
  if (condition > before && worsened_) worsened_();
}

/// Sets the cooldown for a fault that has begun or become worse. A relapse doubles it.
void Health::begin(Record& record, Condition condition, MonoTime now) const {
  const MonoTime ended =
      condition == Condition::kFailing ? record.failing_until : record.degraded_until;
  const bool relapse =
      ended != MonoTime{} && now - ended < kRelapseWindowCooldowns * record.cooldown;
  const bool is_new = record.held(now) == Condition::kHealthy;
  if (is_new) record.since = now;
  // While the clients are still away, they do not notice that the fault has returned.
  if (state() == ServingState::kNotServing && relapse) return;
  // A fault that begins as degraded and then gets worse has returned only once.
  if (relapse && (is_new || ended > record.since)) {
    record.cooldown = std::min(2 * record.cooldown, kLongestCooldownFactor * min_cooldown_);
  } else if (is_new) {
    record.cooldown = min_cooldown_;
  }
}

void Health::record_handover() {
  const std::lock_guard lock(mutex_);
  const MonoTime now = clock_.now();
  stored_.handovers = inputs_at(now).handovers + 1;
  last_handover_ = now;
}

void Health::record_lost_commit() {
  if (lost_commit_.exchange(true)) return;
  report(Fault::kRecovery, Condition::kFailing, {.detail = "the leader lacks committed entries"});
}

void Health::set_isolated(bool isolated) {
  isolated_ = isolated;
  if (!isolated) return clear(Fault::kDivergence);
  report(Fault::kDivergence, Condition::kFailing,
         {.detail = "replace this member; see docs/guides/troubleshooting.md"});
}

void Health::record_disk_alarm(bool active) {
  const std::lock_guard lock(mutex_);
  if (!disk_alarm_.exchange(active) && active && worsened_) worsened_();
}

HealthInputs Health::inputs_at(MonoTime now) const {
  HealthInputs facts = stored_;
  facts.turns_away = state() == ServingState::kNotServing;
  if (now - last_handover_ > kTimeoutsToForget * facts.election_timeout) facts.handovers = 0;
  for (std::size_t i = 0; i < kFaults.size(); ++i) {
    const Record& record = records_[i];
    const Duration recent = now - record.peak_at <= min_cooldown_ ? record.peak : record.latest;
    facts.faults[i] = record.held(now);
    facts.delay = std::max(facts.delay, recent);
    facts.present_delay = std::max(facts.present_delay, record.latest);
    if (facts.has(kFaults[i])) facts.delay = std::max(facts.delay, record.worst.delay);
    if (kFaults[i] == Fault::kCpuStarved) facts.cpu_wait = recent;
    if (kFaults[i] == Fault::kDiskFull) facts.disk_full = record.reported == Condition::kFailing;
  }
  return facts;
}

HealthInputs Health::facts() const {
  const std::lock_guard lock(mutex_);
  return inputs_at(clock_.now());
}

ServingStatus Health::status() const {
  const std::lock_guard lock(mutex_);
  const MonoTime now = clock_.now();
  ServingStatus status{state(), {}};
  for (const Fault fault : kFaults) {
    const Record& record = records_.at(static_cast<std::size_t>(fault));
    const Condition held = record.held(now);
    if (held == Condition::kHealthy) continue;
    status.faults.push_back({fault, held, record.worst, record.since});
  }
  return status;
}

void Health::on_worsened(std::function<void()> worsened) {
  const std::lock_guard lock(mutex_);
  worsened_ = std::move(worsened);
}

/// Also ends the cooldowns that exceed longest_cooldown(), which depends on the state of the peers.
void Health::set_peers(std::size_t voters, std::vector<PeerHealth> peers) {
  const std::lock_guard lock(mutex_);
  stored_.voters = voters;
  stored_.peers = std::move(peers);
  const MonoTime now = clock_.now();
  const HealthInputs facts = inputs_at(now);
  for (const Fault fault : kFaults) {
    Record& record = records_.at(static_cast<std::size_t>(fault));
    for (MonoTime* until : {&record.failing_until, &record.degraded_until}) {
      const MonoTime last_observed = *until - record.cooldown;
      if (now < *until && now - last_observed >= longest_cooldown(facts, fault)) *until = now;
    }
  }
}

}  // namespace truss::server
