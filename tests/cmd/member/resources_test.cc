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
  CHECK(options.knows_spare_memory);
  CHECK(logger.lines().size() == 1);
  CHECK(logger.contains("/sys/fs/cgroup/memory.max"));
}

TEST_CASE("resources: a --memory-limit that is too small for an idle member is refused") {
  CHECK(member::refusal_of({"--memory-limit=512"}) ==
        "member: --memory-limit is 512 bytes, which is too small for an idle member; set at least "
        "4MiB, with a unit as in 512MiB, or 0 for no limit\n");
  for (const std::string limit : {"1", "512KiB", "4194303"})
    CHECK(member::refusal_of({"--memory-limit=" + limit}).contains("too small"));
  for (const std::string limit : {"0", "4194304", "4MiB", "512MiB"})
    CHECK(member::refusal_of({"--memory-limit=" + limit}).empty());
}

TEST_CASE("resources: a tiny limit of a cgroup is used, and leaves a log for healthy followers") {
  truss::testing::MemoryLogger logger;
  const auto read = [](const std::string& path) -> std::optional<std::string> {
    if (path == "/sys/fs/cgroup/memory.max") return "2097152\n";
    return std::nullopt;
  };
  Options options = options_of({});
  fit_to_resources({.affinity_cpus = 1, .read = read}, false, options, logger);
  CHECK(options.api.memory_limit == 2 << 20);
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
    CHECK_FALSE(options.knows_spare_memory);
  }
}

}  // namespace
}  // namespace truss::member
