#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "truss/api/api.h"
#include "truss/common/error.h"
#include "truss/server/vocabulary.h"

namespace truss::member {

class Settings;

/// What `--feature-gates=Name=bool,…` switched.
class FeatureGates {
 public:
  /// Whether the gate is on: as given, else as `AllAlpha` or `AllBeta` says, else by default.
  bool on(std::string_view name) const;
  /// Every gate and how it stands, by name.
  std::vector<api::Feature> all() const;
  /// The gates that were named.
  const std::map<std::string, bool, std::less<>>& given() const { return given_; }
  void set(std::string name, bool value) { given_[std::move(name)] = value; }

 private:
  std::map<std::string, bool, std::less<>> given_;
};

/// Errors: kInvalidArgument naming an unknown gate (of that release, or of all) or a bad value.
Result<FeatureGates> parse_feature_gates(std::string_view text,
                                         server::CompatLevel level = cluster::kNewestLevel);

/// The gate that an experimental flag became; empty: none.
std::string_view gate_of_old_flag(std::string_view flag);

/// The gates, and the experimental flags that became gates.
/// Errors: both were given for one; a gate is on that this member can't honour and whose absence
/// would change safety.
Result<FeatureGates> feature_gates(const Settings& settings);

}  // namespace truss::member
