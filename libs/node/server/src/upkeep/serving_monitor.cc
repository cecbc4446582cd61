#include "upkeep/serving_monitor.h"

#include <algorithm>
#include <utility>

#include "truss/common/log_text.h"

namespace truss::server {
namespace {

constexpr int kHeartbeatsPerHealthPoll = 2;
/// The peers must look better in two polls, because a fault that they share reaches them a moment
/// later.
constexpr int kHeartbeatsToConfirm = kHeartbeatsPerHealthPoll + 1;
/// One lost query must not bring the clients back to a failing member.
constexpr int kTimeoutsWithoutMajority = 2;

bool lists_fault(const std::vector<ActiveFault>& faults, Fault fault) {
  return std::ranges::find(faults, fault, &ActiveFault::fault) != faults.end();
}

bool is_failing_fault(const ActiveFault& fault) { return fault.condition == Condition::kFailing; }

}  // namespace

ServingMonitor::ServingMonitor(ThisMember& member, Executor& executor, Kv& kv)
    : member_(member),
      health_(member.health),
      executor_(executor),
      kv_(kv),
      poll_(member, executor, [this] { review(); }) {
  health_.on_worsened([this] { executor_.post([this] { wake(); }); });
  if (health_.condition() != Condition::kHealthy) executor_.post([this] { wake(); });
}

ServingMonitor::~ServingMonitor() { health_.on_worsened(nullptr); }

void ServingMonitor::on_change(std::function<void(ServingState)> changed) {
  executor_.post([this, changed = std::move(changed)]() mutable {
    changed_ = std::move(changed);
    changed_(health_.state());
  });
}

void ServingMonitor::wake() {
  if (std::exchange(ticking_, true)) return review();
  tick();
}

void ServingMonitor::tick() {
  if (member_.stopping) return;
  review();
  ticking_ = health_.state() != ServingState::kServing;
  if (!ticking_) return poll_.forget();
  poll_.ask();
  const Duration interval = kHeartbeatsPerHealthPoll * member_.config.heartbeat_interval;
  executor_.post_at(member_.clock().now() + interval, [this] { tick(); });
}

void ServingMonitor::review() {
  if (member_.stopping) return;
  const MonoTime now = member_.clock().now();
  const std::vector<ActiveFault> faults = health_.faults();
  const bool failing = std::ranges::any_of(faults, is_failing_fault);
  const ServingState before = health_.state();
  const bool away = before == ServingState::kNotServing ? should_stay_away(failing, now)
                                                        : should_turn_away(failing, now);
  const ServingState present = faults.empty() ? ServingState::kServing : ServingState::kDegraded;
  change_to(away ? ServingState::kNotServing : present, is_merely_late({before, faults}));
  log_faults(faults, now);
  log_change(before, failing);
}

bool ServingMonitor::should_turn_away(bool failing, MonoTime now) {
  if (!failing || !health_.majority_serves_better()) {
    dispensable_since_.reset();
    return false;
  }
  const MonoTime confirmed =
      dispensable_since_.value_or(now) + kHeartbeatsToConfirm * member_.config.heartbeat_interval;
  if (!dispensable_since_) {
    dispensable_since_ = now;
    executor_.post_at(confirmed, [this] { review(); });
  }
  majority_seen_at_ = now;
  return now >= confirmed;
}

bool ServingMonitor::should_stay_away(bool failing, MonoTime now) {
  if (health_.majority_can_serve()) majority_seen_at_ = now;
  if (now - majority_seen_at_ > kTimeoutsWithoutMajority * member_.config.election_timeout) {
    return false;
  }
  if (failing) caught_up_ = false;
  if (!failing && !caught_up_) check_progress();
  return !caught_up_;
}

/// The member's own commit index says nothing while it lacks entries. A linearizable read completes
/// when the member has applied what the leader has committed, so a quick one shows that it is up to
/// date.
void ServingMonitor::check_progress() {
  if (std::exchange(reading_, true)) return;
  kv_.linearizable_read_notify([this, began = member_.clock().now()](const Result<>& read) {
    const bool quick = read && member_.clock().now() - began < member_.config.election_timeout;
    executor_.post([this, quick] {
      reading_ = false;
      caught_up_ = quick && health_.state() == ServingState::kNotServing;
      if (caught_up_) review();
    });
  });
}

void ServingMonitor::change_to(ServingState state, bool merely_late) {
  const bool other_cause = std::exchange(merely_late_, merely_late) != merely_late;
  if (state == health_.state()) {
    if (other_cause && state == ServingState::kNotServing && changed_) changed_(state);
    return;
  }
  if (health_.state() == ServingState::kNotServing) dispensable_since_.reset();
  caught_up_ = false;
  health_.set_state(state);
  if (changed_) changed_(state);
}

void ServingMonitor::log_faults(const std::vector<ActiveFault>& faults, MonoTime now) {
  for (const ActiveFault& fault : faults) {
    if (lists_fault(logged_, fault.fault)) continue;
    member_.logger().warn("this member has a local fault (see docs/guides/troubleshooting.md)",
                          {{"fault", fault_name(fault.fault)}, {"cause", describe(fault)}});
  }
  for (const ActiveFault& fault : logged_) {
    if (lists_fault(faults, fault.fault)) continue;
    const auto lasted = std::chrono::round<std::chrono::milliseconds>(now - fault.since);
    member_.logger().info("a local fault of this member has ended",
                          {{"fault", fault_name(fault.fault)},
                           {"cause", describe(fault)},
                           {"duration", duration_text(lasted)}});
  }
  logged_ = faults;
}

void ServingMonitor::log_change(ServingState before, bool failing) {
  const bool away = health_.state() == ServingState::kNotServing;
  if (away == (before == ServingState::kNotServing)) return;
  Logger& logger = member_.logger();
  if (away) {
    logger.warn("turning clients away so that they use the healthy members",
                {{"cause", describe(health_.status())}});
  } else if (failing) {
    logger.warn("accepting clients again because the other members are not a healthy majority",
                {{"cause", describe(health_.status())}});
  } else {
    logger.info("accepting clients again");
  }
}

}  // namespace truss::server
