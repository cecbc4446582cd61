#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "truss/server/serving.h"

namespace truss::server {

/// What another member last said about itself. A member of etcd or of an earlier release counts as
/// healthy as long as it responds and does not report a full disk.
struct PeerHealth {
  raft::NodeId id;
  bool is_learner = false;
  bool reachable = false;
  Condition condition = Condition::kHealthy;
  bool disk_full = false;
  Duration delay{};  ///< its Health::delay()
};

/// The local faults of this member and, while it has any, the health of its peers. Components
/// report what they measure, and ServingMonitor derives the serving state from it.
///
/// A fault counts from its first report until some time after its last. That time doubles whenever
/// the fault comes back soon, so that an intermittent fault does not make the member flap. After a
/// first occurrence, the member is only degraded for that time, so its clients can return at once.
///
/// Thread: any. No method does I/O, logs, or waits for a thread that does.
class Health {
 public:
  /// A fault that occurs once is held for this many election timeouts after it ends.
  static constexpr int kHoldTimeouts = 3;

  Health(const Clock& clock, Duration election_timeout);

  /// Records the latest measurement for `fault`, which holds until the next one. Healthy
  /// measurements should be reported too, because the peers compare their delays with them.
  void report(Fault fault, Condition condition, Evidence evidence = {});
  void clear(Fault fault) { report(fault, Condition::kHealthy); }

  /// The worst condition among the faults. A member that turns clients away counts as failing.
  Condition condition() const;
  /// The longest delay that was reported recently, whether or not it amounted to a fault.
  Duration delay() const;
  bool has(Fault fault) const;
  std::vector<ActiveFault> faults() const;
  /// Whether the log already names a fault, so that single slow requests need not be logged.
  bool explains_delays() const { return state() != ServingState::kServing; }

  /// The peers that have responded or timed out since the fault began. Empty without a fault.
  std::vector<PeerHealth> peers() const;
  /// The other voters that respond and are clearly better off than this member.
  std::vector<raft::NodeId> healthier_voters() const;
  /// Whether the other voters that have disk space form a majority; nullopt if not known yet.
  std::optional<bool> majority_has_space() const;
  /// Whether the other voters that can serve clearly better form a majority.
  bool majority_serves_better() const;
  /// Whether the other voters that respond and are not failing form a majority.
  bool majority_can_serve() const;

  /// Records that the member has begun to accept clients.
  void note_ready() { ready_.store(true, std::memory_order_relaxed); }
  bool is_ready() const { return ready_.load(std::memory_order_relaxed); }

  ServingState state() const { return state_.load(std::memory_order_relaxed); }
  ServingStatus status() const { return {state(), faults()}; }

  // The remaining methods are for ServingMonitor.

  /// Runs `worsened` inside report() whenever a fault begins or gets worse. It must only post.
  void on_worsened(std::function<void()> worsened);
  void set_state(ServingState state) { state_ = state; }
  /// `voters` is the size of the whole voting membership, and `other_voters` excludes this member.
  void set_peers(std::vector<PeerHealth> peers, std::size_t voters, std::size_t other_voters);

 private:
  struct Record {
    Condition reported = Condition::kHealthy;
    MonoTime degraded_until{};
    MonoTime failing_until{};
    Duration hold{};
    MonoTime since{};
    Evidence worst{};
    Duration peak{};  ///< the longest delay since `peak_at`
    MonoTime peak_at{};
    Duration latest{};

    Condition held(MonoTime now) const;
  };

  void begin(Record& record, Condition condition, MonoTime now) const;
  Condition condition_at(MonoTime now) const;
  Duration delay_at(MonoTime now) const;
  bool is_better_off(const PeerHealth& peer, MonoTime now) const;
  std::optional<bool> majority_of(const std::function<bool(const PeerHealth&)>& counts) const;

  const Clock& clock_;
  const Duration least_hold_;
  std::atomic<ServingState> state_{ServingState::kServing};
  std::atomic<bool> ready_{false};

  mutable std::mutex mutex_;  // guards the rest
  std::array<Record, kFaults.size()> records_{};
  std::vector<PeerHealth> peers_;
  std::size_t voters_ = 0;  ///< 0 while the peers are not polled
  std::size_t other_voters_ = 0;
  std::function<void()> worsened_;
};

}  // namespace truss::server
