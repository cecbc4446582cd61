#include "upkeep/serving_monitor.h"

#include <algorithm>
#include <utility>

#include "members/version_poll.h"
#include "truss/common/log_text.h"
#include "truss/recovery/peer_poll.h"

/// A new fault wakes the monitor, which then ticks every two heartbeat intervals until the member
/// is healthy again. Each tick polls the other voters. review() applies the health policy after
/// each tick and each response, and confirm() delays a change of the serving state until the policy
/// has demanded it for long enough. See docs/decisions/0024-serving-state.md.
namespace truss::server {
namespace {

constexpr int kHeartbeatsPerHealthPoll = 2;

bool lists_fault(const std::vector<ActiveFault>& faults, Fault fault) {
  return std::ranges::find(faults, fault, &ActiveFault::fault) != faults.end();
}

PeerHealth health_in(raft::NodeId id, const std::optional<PeerVersions>& response) {
  if (!response) return {.id = id, .known = true};
  return {id, true, true, response->condition, response->disk_full, response->delay};
}

}  // namespace

ServingMonitor::ServingMonitor(ThisMember& member, Executor& executor, Kv& kv)
    : member_(member), health_(member.health), executor_(executor), kv_(kv) {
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
  ticking_ = health_.needs_peers();
  if (!ticking_) {
    peers_.clear();
    unserved_since_.reset();
    return health_.set_peers(0, {});
  }
  // A member is merely late if all its failing faults are delays, such as a slow disk.
  if (health_.state() != ServingState::kServing && is_merely_late(health_.status()))
    check_progress();
  for (const Member& peer : member_.other_members()) ask(peer);
  publish_peers();
  const Duration interval = kHeartbeatsPerHealthPoll * member_.config.heartbeat_interval;
  executor_.post_at(member_.clock().now() + interval, [this] { tick(); });
}

/// Each voter is asked independently, so that a silent one does not delay the news of the others.
void ServingMonitor::ask(const Member& peer) {
  if (peer.is_learner || !asked_.insert(peer.id).second) return;
  const auto receive = [this, id = peer.id](PolledVersions responses) {
    asked_.erase(id);
    if (!ticking_) return;
    peers_[id] = health_in(id, responses.front());
    publish_peers();
    review();
  };
  poll_versions(member_.env.queries, {peer}, member_.config.election_timeout,
                continue_on(executor_, receive));
}

void ServingMonitor::publish_peers() {
  std::size_t voters = 0;
  std::vector<PeerHealth> others;
  const auto members = member_.members();
  for (const Member& member : *members) {
    if (member.is_learner) continue;
    ++voters;
    if (member.id == member_.id) continue;
    others.push_back(peers_.try_emplace(member.id, PeerHealth{.id = member.id}).first->second);
  }
  health_.set_peers(voters, std::move(others));
}

void ServingMonitor::review(bool caught_up) {
  if (member_.stopping) return;
  const MonoTime now = member_.clock().now();
  const ServingStatus before = health_.status();
  HealthInputs facts = health_.facts();
  facts.caught_up = caught_up;
  facts.read_wait = now - unserved_since_.value_or(now);
  const bool away = health_.holds_lost_commit() || health_.is_isolated() ||
                    confirm(decide_health(facts).clients, facts.turns_away, now);
  const auto present = before.faults.empty() ? ServingState::kServing : ServingState::kDegraded;
  change_to(away ? ServingState::kNotServing : present, before);
  log_faults(before.faults, now);
  log_change(before.state, fails_requests(facts));
}

/// Returns whether to turn clients away now. `away` says whether the member currently does so, and
/// stays in effect until the opposite verdict has lasted for `verdict.wait`.
bool ServingMonitor::confirm(const HealthDecision::Clients& verdict, bool away, MonoTime now) {
  if (verdict.turn_away != away && now - change_since_.value_or(now) < verdict.wait) {
    if (!change_since_) executor_.post_at(now + verdict.wait, [this] { review(); });
    change_since_ = change_since_.value_or(now);
    return away;
  }
  change_since_.reset();
  return verdict.turn_away;
}

/// The member's own commit index says nothing while it lacks entries. A linearizable read completes
/// when the member has applied what the leader has committed, so a quick one shows that it is up to
/// date.
void ServingMonitor::check_progress() {
  if (!unserved_since_) unserved_since_ = member_.clock().now();
  if (std::exchange(reading_, true)) return;
  kv_.linearizable_read_notify([this, began = member_.clock().now()](const Result<>& read) {
    const bool quick = read && member_.clock().now() - began < member_.config.election_timeout;
    executor_.post([this, quick, served = read.has_value()] {
      reading_ = false;
      if (served) unserved_since_.reset();
      if (quick) review(true);
    });
  });
}

void ServingMonitor::change_to(ServingState state, const ServingStatus& causes) {
  const std::pair kind{is_merely_late(causes), is_isolated(causes)};
  const bool cause_changed = std::exchange(kind_of_cause_, kind) != kind;
  if (state == health_.state()) {
    if (cause_changed && state == ServingState::kNotServing && changed_) changed_(state);
    return;
  }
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
