#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/common/random.h"
#include "truss/proxy/gateway.h"

namespace truss::proxy {

/// Chooses the target for a connection. Among the reachable targets with the lowest priority value,
/// it chooses by weight, or round-robin if there are no weights. If no target is reachable, it also
/// tries the unreachable ones, because one may have recovered.
///
/// Thread: not thread-safe.
class TargetPool {
 public:
  TargetPool(std::vector<Target> targets, Random& random);

  /// Returns the next address to try, or nullopt if every target is already in `tried`.
  std::optional<std::string> pick(const std::vector<std::string>& tried);
  /// Marks a target as unreachable or reachable. Returns whether its state changed.
  bool set_unreachable(const std::string& address, bool unreachable);
  std::vector<std::string> unreachable() const;

 private:
  struct Entry {
    Target target;
    bool unreachable = false;
  };
  const Entry* choose(const std::vector<const Entry*>& among);

  std::vector<Entry> entries_;
  Random& random_;
  std::size_t turn_ = 0;
};

}  // namespace truss::proxy
