#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace truss {

/// Returns the text of a file of `/proc` or `/sys`, or nullopt if the file cannot be read.
using ReadSystemFile = std::function<std::optional<std::string>(const std::string& path)>;

/// A limit on a resource, and the file or variable that states it.
struct ResourceLimit {
  std::uint64_t value = 0;  ///< 0 means that there is no limit
  std::string source{};

  /// Takes the value and source of `other` if that limit is stricter.
  void lower_to(const ResourceLimit& other) {
    if (other.value != 0 && (value == 0 || other.value < value)) *this = other;
  }
};

/// The strictest limits of a cgroup and its ancestors.
struct CgroupLimits {
  ResourceLimit cpus;                 ///< the CPU quota, rounded up to whole CPUs
  ResourceLimit memory_max;           ///< in bytes; above it, the kernel kills the process
  ResourceLimit memory_high;          ///< in bytes; above it, the kernel slows the process down
  std::vector<std::string> problems;  ///< one line for each malformed file, which is ignored
  /// The cgroup's `memory.stat` if `memory_max` also covers socket buffers, as it does in v2.
  /// Otherwise it is empty.
  std::string socket_statistics;
};

/// Reads the limits of this process from cgroup v1 and v2. Thread: any.
CgroupLimits read_cgroup_limits(const ReadSystemFile& read);
/// Returns the bytes in socket buffers according to CgroupLimits::socket_statistics, or 0 if that
/// file does not state them. Thread: any.
std::uint64_t read_socket_bytes(const ReadSystemFile& read, const std::string& statistics);

}  // namespace truss
