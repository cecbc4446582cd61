#include "truss/common/resource_limits.h"

#include <sched.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <fstream>
#include <limits>
#include <thread>

#include "truss/common/bytes.h"
#include "truss/common/parse_number.h"

namespace truss {
namespace {

constexpr std::uint64_t kMaxUsableCpus = 256;
constexpr std::size_t kMaxSystemFileBytes = 16 << 20;
constexpr std::int64_t kNoGoMemoryLimit = std::numeric_limits<std::int64_t>::max();
/// A lower GOMEMLIMIT is raised to this value, because even an idle process needs some memory.
constexpr std::int64_t kMinGoMemoryLimit = 32 << 20;

/// Files in /proc and /sys report no size, so they are read to their end.
std::optional<std::string> read_system_file(const std::string& path) {
  std::ifstream in(path);
  if (!in) return std::nullopt;
  std::string text;
  std::array<char, 4096> buffer;
  while (in && text.size() < kMaxSystemFileBytes) {
    in.read(buffer.data(), buffer.size());
    text.append(buffer.data(), static_cast<std::size_t>(in.gcount()));
  }
  return in.bad() ? std::nullopt : std::optional(text);
}

unsigned count_affinity_cpus() {
  std::array<cpu_set_t, 8> sets{};  // Linux supports up to 8,192 CPUs.
  if (::sched_getaffinity(0, sizeof sets, sets.data()) != 0) {
    return std::thread::hardware_concurrency();
  }
  return static_cast<unsigned>(CPU_COUNT_S(sizeof sets, sets.data()));
}

std::string variable_or_empty(const char* name) {
  const char* const value = std::getenv(name);
  return value != nullptr ? value : "";
}

void apply_gomaxprocs(const std::string& text, ResourceLimits& limits) {
  if (text.empty()) return;
  if (const auto cpus = parse_number<std::int32_t>(text).value_or(0); cpus > 0) {
    limits.cpus = {static_cast<std::uint64_t>(cpus), "GOMAXPROCS"};
    return;
  }
  limits.problems.push_back("GOMAXPROCS is " + truss::quoted(text) +
                            "; set it to a positive whole number of CPUs, or unset it");
}

void apply_gomemlimit(const std::string& text, ResourceLimits& limits) {
  if (text.empty()) return;
  const auto bytes = parse_go_memory_limit(text);
  if (!bytes) {
    limits.problems.push_back("GOMEMLIMIT is " + truss::quoted(text) +
                              "; set it to off, or to a whole number with an optional unit of B, "
                              "KiB, MiB, GiB or TiB, such as 512MiB");
  } else if (*bytes != kNoGoMemoryLimit) {
    limits.memory.lower_to(
        {static_cast<std::uint64_t>(std::max(*bytes, kMinGoMemoryLimit)), "GOMEMLIMIT"});
  }
}

}  // namespace

ResourceSources system_resource_sources() {
  return {count_affinity_cpus(), variable_or_empty("GOMAXPROCS"), variable_or_empty("GOMEMLIMIT"),
          read_system_file};
}

ResourceLimits find_resource_limits(const ResourceSources& sources) {
  CgroupLimits cgroup = read_cgroup_limits(sources.read);
  ResourceLimits limits{{std::max(1U, sources.affinity_cpus), "CPU affinity"},
                        cgroup.memory_max,
                        cgroup.memory_max.value,
                        std::move(cgroup.problems)};
  limits.cpus.lower_to(cgroup.cpus);
  apply_gomaxprocs(sources.gomaxprocs, limits);
  limits.cpus.value = std::min(limits.cpus.value, kMaxUsableCpus);
  limits.memory.lower_to(cgroup.memory_high);
  apply_gomemlimit(sources.gomemlimit, limits);
  return limits;
}

unsigned usable_cpus() {
  return static_cast<unsigned>(find_resource_limits(system_resource_sources()).cpus.value);
}

std::optional<std::int64_t> parse_go_memory_limit(std::string_view text) {
  if (text == "off") return kNoGoMemoryLimit;
  const auto count = take_number<std::int64_t>(text).value_or(-1);
  if (count < 0) return std::nullopt;
  if (text.empty()) return count;
  int shift = 0;
  for (const std::string_view name : {"B", "KiB", "MiB", "GiB", "TiB"}) {
    if (text == name && count <= kNoGoMemoryLimit >> shift) return count << shift;
    shift += 10;
  }
  return std::nullopt;
}

}  // namespace truss
