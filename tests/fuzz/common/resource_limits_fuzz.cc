#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "truss/common/check.h"
#include "truss/common/resource_limits.h"

// The input holds, separated by `|`, GOMAXPROCS, GOMEMLIMIT, /proc/self/cgroup, mountinfo, and the
// contents of the CPU and memory files. Whatever they say, the limits must be usable.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  std::string_view input(reinterpret_cast<const char*>(data), size);
  std::array<std::string, 6> parts;
  for (std::string& part : parts) {
    part = input.substr(0, input.find('|'));
    input.remove_prefix(std::min(part.size() + 1, input.size()));
  }
  const auto read = [&](const std::string& path) -> std::optional<std::string> {
    if (path == "/proc/self/cgroup") return parts[2];
    if (path == "/proc/self/mountinfo") return parts[3];
    return parts[path.find("/cpu.") != std::string::npos ? 4 : 5];
  };
  const truss::ResourceLimits limits = truss::find_resource_limits({4, parts[0], parts[1], read});
  TRUSS_CHECK(limits.cpus.value >= 1 && limits.cpus.value <= 256);
  TRUSS_CHECK(limits.hard_memory_bytes == 0 ||
              (limits.memory.value > 0 && limits.memory.value <= limits.hard_memory_bytes));
  for (const std::string& problem : limits.problems) TRUSS_CHECK(!problem.empty());
  return 0;
}
