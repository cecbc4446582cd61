#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/common/random.h"
#include "truss/proxy/gateway.h"

namespace truss::proxy {

/// Which target a client is led to: of those that answer, the best priority; among these by weight,
/// or in turn. When none answers, those that didn't are tried as well: one may be back.
///
/// Thread: one.
class TargetPool {
 public:
  TargetPool(std::vector<Target> targets, Random& random);

  /// nullopt: the client was led to every one of them in vain.
  std::optional<std::string> pick(const std::vector<std::string>& tried);
  /// Returns: whether that is news.
  bool set_silent(const std::string& address, bool silent);
  std::vector<std::string> silent() const;

 private:
  struct Entry {
    Target target;
    bool silent = false;
  };
  const Entry* choose(const std::vector<const Entry*>& among);

  std::vector<Entry> entries_;
  Random& random_;
  std::size_t turn_ = 0;
};

}  // namespace truss::proxy
