#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "truss/common/cgroup.h"

/// The CPUs and the memory that this process may use. Thread: any.
namespace truss {

/// What the operating system and the environment say about the resources of a process.
struct ResourceSources {
  unsigned affinity_cpus = 1;  ///< the number of CPUs on which the process may run
  std::string gomaxprocs{};    ///< the variable GOMAXPROCS; empty if it is not set
  std::string gomemlimit{};    ///< the variable GOMEMLIMIT; empty if it is not set
  ReadSystemFile read{};
};
/// Returns the sources of this process.
ResourceSources system_resource_sources();

struct ResourceLimits {
  /// The number of CPUs to start threads for, from 1 to 256. As in Go, GOMAXPROCS takes precedence
  /// over the CPU affinity and the cgroup's CPU quota.
  ResourceLimit cpus;
  /// The lowest of the cgroup's memory limits and GOMEMLIMIT, in bytes.
  ResourceLimit memory;
  /// The bytes above which the kernel kills the process, or 0 if there is no such limit.
  std::uint64_t hard_memory_bytes = 0;
  std::vector<std::string> problems;  ///< one line for each malformed value, which is ignored
};
ResourceLimits find_resource_limits(const ResourceSources& sources);

/// Returns the number of CPUs that this process should start threads for.
unsigned usable_cpus();

/// Parses a value of GOMEMLIMIT, such as `512MiB`, into bytes. `off` gives the largest value, as in
/// Go's runtime.parseByteCount. Returns nullopt if the text is malformed.
std::optional<std::int64_t> parse_go_memory_limit(std::string_view text);

}  // namespace truss
