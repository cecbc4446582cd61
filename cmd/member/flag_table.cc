#include "flag_table.h"

#include <algorithm>
#include <array>

#include "flags/groups.h"

namespace truss::member {
namespace {

constexpr std::array<std::string_view, 12> kLegacy = {"cluster-active-size",
                                                      "cluster-remove-delay",
                                                      "cluster-sync-interval",
                                                      "config",
                                                      "force",
                                                      "max-result-buffer",
                                                      "max-retry-attempts",
                                                      "peer-heartbeat-interval",
                                                      "peer-election-timeout",
                                                      "retry-interval",
                                                      "snapshot",
                                                      "v"};

struct Group {
  std::string_view title;
  std::span<const Flag> (*flags)();
};
constexpr Group kGroups[] = {{"Member", member_flags},
                             {"Clustering", clustering_flags},
                             {"TLS", tls_flags},
                             {"Access control", access_flags},
                             {"Logging, metrics and tracing", logging_flags},
                             {"Maintenance and resources", maintenance_flags},
                             {"etcd v2 proxy (not supported)", v2_proxy_flags},
                             {"Program", program_flags}};

std::vector<Flag> join_groups() {
  std::vector<Flag> out;
  for (const Group& group : kGroups) {
    const auto flags = group.flags();
    out.insert(out.end(), flags.begin(), flags.end());
  }
  return out;
}

constexpr std::string_view kNewOrExistingChoices[] = {"existing", "new"};
constexpr std::string_view kExitOrProxyChoices[] = {"exit", "proxy"};
constexpr std::string_view kOffReadonlyOnChoices[] = {"off", "readonly", "on"};
constexpr std::string_view kLogLevelChoices[] = {"debug",  "info",  "warn", "error",
                                                 "dpanic", "panic", "fatal"};

}  // namespace

std::span<const Flag> all_flags() {
  static const std::vector<Flag> flags = join_groups();
  return flags;
}

std::vector<FlagGroup> flag_groups() {
  std::vector<FlagGroup> out;
  std::span<const Flag> rest = all_flags();
  for (const Group& group : kGroups) {
    const std::size_t count = group.flags().size();
    out.push_back({group.title, rest.first(count)});
    rest = rest.subspan(count);
  }
  return out;
}

std::span<const std::string_view> choices_of(FlagType type) {
  switch (type) {
    case FlagType::kNewOrExisting:
      return kNewOrExistingChoices;
    case FlagType::kExitOrProxy:
      return kExitOrProxyChoices;
    case FlagType::kOffReadonlyOn:
      return kOffReadonlyOnChoices;
    case FlagType::kLogLevel:
      return kLogLevelChoices;
    default:
      return {};
  }
}

std::string releases_of(const Flag& flag) {
  const bool to_last = flag.last == cluster::kNewestLevel;
  if (flag.first == server::CompatLevel::k34 && to_last) return "";
  const std::string first(server::level_name(flag.first));
  if (to_last) return first + " and later";
  if (flag.last == flag.first) return first + " only";
  return first + " to " + std::string(server::level_name(flag.last));
}

const Flag* find_flag(std::string_view name) {
  const auto flags = all_flags();
  const auto it =
      std::find_if(flags.begin(), flags.end(), [&](const Flag& flag) { return flag.name == name; });
  return it == flags.end() ? nullptr : &*it;
}

bool is_legacy_flag(std::string_view name) {
  return name == "vv" || std::find(kLegacy.begin(), kLegacy.end(), name) != kLegacy.end();
}

}  // namespace truss::member
