#pragma once

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "truss/common/clock.h"

namespace truss::server {

/// Finds the lightest and the heaviest of the recently active clients or flows. The weight of an
/// account is the cost that it requested in its busiest recent interval.
class Census {
 public:
  static constexpr Duration kInterval = std::chrono::milliseconds(250);
  static constexpr std::size_t kMaxAccounts = 4096;
  /// An account is light beside one that weighs this many times as much.
  static constexpr int kLightRatio = 16;
  /// An account counts for twice the time that it has been active, within these limits. A single
  /// command then slows no bulk load for long, and a client that calls rarely is still protected.
  static constexpr Duration kShortestMemory = std::chrono::seconds(2);
  static constexpr Duration kLongestMemory = std::chrono::seconds(15);

  struct Extremes {
    Duration lightest = Duration::max();
    Duration heaviest{0};  ///< of the accounts that are active now
  };

  void note(std::uint64_t key, Duration cost, MonoTime now) {
    auto it = accounts_.find(key);
    if (it == accounts_.end()) {
      if (!make_room(now)) return;
      it = accounts_.emplace(key, Account{now, now, now}).first;
    }
    Account& account = it->second;
    if (now - account.last > kLongestMemory) account = {now, now, now};
    if (now - account.interval_start >= kInterval) {
      account.weight -= account.weight / 8;
      account.interval_start = now;
      account.in_interval = {};
    }
    account.last = now;
    account.in_interval += cost;
    account.weight = std::max(account.weight, account.in_interval);
  }

  Extremes extremes(MonoTime now) const {
    Extremes found;
    // An account that found no room may be a light one.
    if (now < overflow_until_) found.lightest = {};
    for (const auto& [key, account] : accounts_) {
      if (account.counts(now)) found.lightest = std::min(found.lightest, account.weight);
      if (now - account.last < kShortestMemory)
        found.heaviest = std::max(found.heaviest, account.weight);
    }
    return found;
  }

 private:
  struct Account {
    MonoTime first;
    MonoTime last;
    MonoTime interval_start;
    Duration in_interval{0};
    Duration weight{0};

    bool counts(MonoTime now) const {
      return now - last < std::clamp(2 * (last - first), kShortestMemory, kLongestMemory);
    }
  };

  bool make_room(MonoTime now) {
    if (accounts_.size() >= kMaxAccounts && now >= next_sweep_) {
      absl::erase_if(accounts_, [now](const auto& entry) { return !entry.second.counts(now); });
      next_sweep_ = now + kInterval;
    }
    if (accounts_.size() < kMaxAccounts) return true;
    overflow_until_ = now + kShortestMemory;
    return false;
  }

  absl::flat_hash_map<std::uint64_t, Account> accounts_;
  MonoTime next_sweep_{};
  MonoTime overflow_until_{};
};

}  // namespace truss::server
