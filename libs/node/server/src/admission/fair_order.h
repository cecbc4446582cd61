#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <set>
#include <utility>

#include "truss/common/clock.h"

namespace truss::server {

/// Orders the accounts that have waiting requests, by weighted fair queueing.
///
/// Imagine that all of them were served at once and at the same speed. The account whose next
/// request would then finish first is the first in this order. A cheap request therefore passes
/// expensive ones, and over time all accounts get the same service. An account that stops waiting
/// is forgotten, so it cannot save up credit.
template <class Key>
class FairOrder {
 public:
  bool empty() const { return order_.empty(); }
  Key first() const { return order_.begin()->second; }
  Duration first_cost() const { return accounts_.at(first()).next_cost; }

  /// Adds the account, or changes the cost of its next request.
  void set(Key key, Duration next_cost) {
    const auto [it, added] = accounts_.try_emplace(key, Account{progress_});
    if (!added) order_.erase({it->second.finish(), key});
    it->second.next_cost = next_cost;
    order_.emplace(it->second.finish(), key);
  }

  void erase(Key key) {
    const auto it = accounts_.find(key);
    if (it == accounts_.end()) return;
    order_.erase({it->second.finish(), key});
    accounts_.erase(it);
  }

  /// Records service that the account has received, if it is waiting.
  void charge(Key key, Duration cost) {
    const auto it = accounts_.find(key);
    if (it == accounts_.end()) return;
    order_.erase({it->second.finish(), key});
    it->second.served += cost;
    order_.emplace(it->second.finish(), key);
    progress_ += cost / static_cast<Duration::rep>(accounts_.size());
  }

 private:
  struct Account {
    Duration served;
    Duration next_cost{0};
    Duration finish() const { return served + next_cost; }
  };

  /// The service that an account would have received if it had always been waiting. It grows with
  /// every request, so a stream of new accounts cannot starve an old one.
  Duration progress_{0};
  absl::flat_hash_map<Key, Account> accounts_;
  std::set<std::pair<Duration, Key>> order_;
};

}  // namespace truss::server
