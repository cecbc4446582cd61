#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "truss/server/vocabulary.h"

namespace truss::member {

enum class FlagType : std::uint8_t {
  kString,
  kBool,
  kInt,
  kUint,
  kUint32,
  kIntSize,   ///< a kInt, or a size with a unit such as `8GB`
  kUintSize,  ///< a kUint, or a size with a unit
  kDuration,
  kUrls,        ///< comma-separated, each with scheme, host and port
  kUrlsOrStar,  ///< likewise, or `*` alone
  kList,
  kNewOrExisting,
  kExitOrProxy,
  kOffReadonlyOn,
  kLogLevel,
  kFeatureGates,
};

/// What this member does with a flag that etcd knows.
enum class FlagUse : std::uint8_t {
  kHonoured,  ///< as etcd
  kWarned,    ///< accepted; has no effect, which endangers nothing; a warning is logged
  kRefused,   ///< of the v2 API: any value but the default is refused
};

/// One flag of etcd's server (or of our own), with the releases that know it.
struct Flag {
  std::string_view name;
  FlagType type = FlagType::kString;
  std::string_view default_value;
  FlagUse use = FlagUse::kHonoured;
  std::string_view help;
  server::CompatLevel first = server::CompatLevel::k34;
  server::CompatLevel last = cluster::kNewestLevel;
};

/// Every flag, group after group.
std::span<const Flag> all_flags();

/// Flags that --help-all and the manual show under one heading.
struct FlagGroup {
  std::string_view title;
  std::span<const Flag> flags;
};
std::vector<FlagGroup> flag_groups();

/// The values that a flag of this type takes; empty if they can't be listed.
std::span<const std::string_view> choices_of(FlagType type);
/// `3.5 and later`, `3.4 to 3.6`, `3.4 only`; empty if every release knows the flag.
std::string releases_of(const Flag& flag);
/// Null if no release knows the name.
const Flag* find_flag(std::string_view name);
/// Flags of the past that etcd accepts and ignores.
bool is_legacy_flag(std::string_view name);

}  // namespace truss::member
