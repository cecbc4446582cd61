#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <mutex>
#include <vector>

#include "health/health_policy.h"
#include "truss/server/config.h"

namespace truss::server {

/// Collects the measurements of this member and its peers, and applies the health policy to them.
///
/// This class holds the only hysteresis of faults. A fault counts from its first report until the
/// cooldown after its last report ends. The cooldown doubles whenever the fault returns soon, so
/// that an intermittent fault does not make leadership flap. A cooldown keeps clients away only for
/// a fault that has returned and is not a mere delay.
///
/// Thread: any. No method does I/O, logs, or waits for a thread that does.
class Health {
 public:
  Health(const Clock& clock, raft::NodeId self, const Config& config);

  /// Records the latest measurement for `fault`, which holds until the next one. Healthy
  /// measurements should be reported too, because the peers compare their delays with them.
  void report(Fault fault, Condition condition, FaultDetails evidence = {});
  void clear(Fault fault) { report(fault, Condition::kHealthy); }
  /// Records that this member has given up leadership because of a fault.
  void record_handover();
  /// Records that the member has begun to accept clients.
  void record_ready() { ready_.store(true, std::memory_order_relaxed); }
  /// Records that the member's data has forked from its cluster's. The member then turns all
  /// clients away until it exits, whatever the state of its peers.
  void record_lost_commit();
  bool holds_lost_commit() const { return lost_commit_; }
  /// Records whether the member's data is proved to differ from the majority's. Meanwhile, the
  /// member turns all clients away, does not lead and donates no data, whatever its peers' state.
  void set_isolated(bool isolated);
  bool is_isolated() const { return isolated_; }
  /// Records whether an automatic NOSPACE alarm is active, which even a healthy member can clear.
  void record_disk_alarm(bool active);

  HealthInputs facts() const;
  HealthDecision verdict() const { return decide_health(facts()); }
  Condition condition() const { return verdict().condition; }
  Duration delay() const { return facts().delay; }
  bool has(Fault fault) const { return facts().has(fault); }
  bool is_ready() const { return ready_.load(std::memory_order_relaxed); }
  ServingState state() const { return state_.load(std::memory_order_relaxed); }
  ServingStatus status() const;
  /// Whether the log already names a fault, so that single slow requests need not be logged.
  bool explains_delays() const { return state() != ServingState::kServing; }

  // The remaining methods are for ServingMonitor. The start of an isolated member sets the state
  // too.

  /// Runs `worsened` whenever a fault or an alarm begins, or a fault gets worse. It must only post.
  void on_worsened(std::function<void()> worsened);
  /// Whether any decision depends on the peers.
  bool needs_peers() const { return state() != ServingState::kServing || disk_alarm_; }
  void set_state(ServingState state) { state_ = state; }
  /// See HealthInputs::voters and HealthInputs::peers.
  void set_peers(std::size_t voters, std::vector<PeerHealth> peers);

 private:
  /// The history of one kind of fault.
  struct Record {
    Condition reported = Condition::kHealthy;  ///< the latest report
    MonoTime degraded_until{};                 ///< the fault is held as degraded until this time
    MonoTime failing_until{};                  ///< the fault is held as failing until this time
    Duration cooldown{};   ///< how long the fault still counts after its last report
    MonoTime since{};      ///< when the fault began
    FaultDetails worst{};  ///< the evidence of the worst report since then
    Duration peak{};       ///< the longest delay since `peak_at`
    MonoTime peak_at{};
    Duration latest{};  ///< the delay of the latest report

    /// Returns the condition that counts at `now`, including the cooldowns.
    Condition held(MonoTime now) const;
  };

  void begin(Record& record, Condition condition, MonoTime now) const;
  HealthInputs inputs_at(MonoTime now) const;

  const Clock& clock_;
  const Duration min_cooldown_;
  std::atomic<ServingState> state_{ServingState::kServing};
  std::atomic<bool> ready_{false};
  std::atomic<bool> disk_alarm_{false};
  std::atomic<bool> lost_commit_{false};
  std::atomic<bool> isolated_{false};

  mutable std::mutex mutex_;  // guards the rest
  std::array<Record, kFaults.size()> records_{};
  HealthInputs stored_;  ///< the facts that do not come from `records_`
  MonoTime last_handover_{};
  std::function<void()> worsened_;
};

}  // namespace truss::server
