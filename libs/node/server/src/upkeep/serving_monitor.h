#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "upkeep/peer_health_poll.h"

namespace truss::server {

/// Derives the serving state from ThisMember::health, announces it, and logs the start and the end
/// of each fault. It does nothing while the member has no fault.
///
/// A member turns its clients away only while it is failing and the other voters are a majority
/// that can serve them. It takes clients back when it has caught up, or when that majority is gone.
///
/// Lives on: its own executor, which never touches a disk. on_change() may be called on any thread.
class ServingMonitor {
 public:
  /// `kv` serves the linearizable reads that show whether the member has caught up.
  ServingMonitor(ThisMember& member, Executor& executor, Kv& kv);
  ~ServingMonitor();
  ServingMonitor(const ServingMonitor&) = delete;
  ServingMonitor& operator=(const ServingMonitor&) = delete;

  /// Runs `changed` with the current state, and then with each new state. While the member is not
  /// serving, it also runs whenever is_merely_late() changes.
  void on_change(std::function<void(ServingState)> changed);

 private:
  void wake();
  void tick();
  void review();
  bool should_turn_away(bool failing, MonoTime now);
  bool should_stay_away(bool failing, MonoTime now);
  void check_progress();
  void change_to(ServingState state, bool merely_late);
  void log_faults(const std::vector<ActiveFault>& faults, MonoTime now);
  void log_change(ServingState before, bool failing);

  ThisMember& member_;
  Health& health_;
  Executor& executor_;
  Kv& kv_;
  PeerHealthPoll poll_;
  std::function<void(ServingState)> changed_;
  std::vector<ActiveFault> logged_;
  bool ticking_ = false;
  std::optional<MonoTime> dispensable_since_;  ///< since when a majority has served better
  MonoTime majority_seen_at_;                  ///< when a majority could last serve
  bool reading_ = false;                       ///< a read of check_progress() is in flight
  bool caught_up_ = false;
  bool merely_late_ = true;
};

}  // namespace truss::server
