#include "made_options.h"
#include "options/groups.h"
#include "truss/common/testing/memory_logger.h"

namespace truss::member {
namespace {

/// A container with 8 CPUs and 128 MiB on a machine with 64 CPUs.
ResourceSources small_container() {
  const auto read = [](const std::string& path) -> std::optional<std::string> {
    if (path == "/sys/fs/cgroup/cpu.max") return "800000 100000\n";
    if (path == "/sys/fs/cgroup/memory.max") return "134217728\n";
    return std::nullopt;
  };
  return {.affinity_cpus = 64, .read = read};
}

TEST_CASE("resources: the defaults follow the container") {
  truss::testing::MemoryLogger logger;
  Options options = options_of({});
  fit_to_resources(small_container(), false, options, logger);
  CHECK(options.client_threads == 4);
  CHECK(options.api.memory_limit == 128 << 20);
  CHECK(options.api.hard_memory_limit() == 128 << 20);
  CHECK(options.server.snapshot_catchup_bytes == 8 << 20);
  CHECK(options.server.max_unsynced_bytes == 8 << 20);
  CHECK(logger.lines().size() == 1);
  CHECK(logger.contains("/sys/fs/cgroup/memory.max"));
}

TEST_CASE("resources: a tiny memory limit leaves a log for healthy followers") {
  truss::testing::MemoryLogger logger;
  Options options = options_of({"--memory-limit=512"});
  fit_to_resources(small_container(), true, options, logger);
  CHECK(options.server.max_log_bytes == 4 << 20);
}

TEST_CASE("resources: flags override the container") {
  truss::testing::MemoryLogger logger;
  for (const std::uint64_t limit : {0U, 1U << 30}) {
    Options options = options_of({"--client-threads=7", "--memory-limit=" + std::to_string(limit)});
    fit_to_resources(small_container(), true, options, logger);
    CHECK(options.client_threads == 7);
    CHECK(options.api.memory_limit == limit);
    CHECK(options.api.hard_memory_limit == nullptr);
    CHECK(options.server.max_log_bytes == 48 << 20);
  }
}

}  // namespace
}  // namespace truss::member
