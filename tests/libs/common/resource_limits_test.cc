#include "truss/common/resource_limits.h"

#include <doctest/doctest.h>

#include <map>

namespace truss {
namespace {

constexpr std::uint64_t kLimitMiB = 1 << 20;

/// A machine with 64 CPUs and the given files.
struct FakeMachine {
  ResourceLimits limits() const {
    const auto read = [this](const std::string& path) {
      return files.contains(path) ? std::optional(files.at(path) + "\n") : std::nullopt;
    };
    return find_resource_limits({affinity, gomaxprocs, gomemlimit, read});
  }
  void mount(const std::string& root, const std::string& point,
             const std::string& type_and_options) {
    files["/proc/self/mountinfo"] +=
        "30 25 0:26 " + root + " " + point + " rw shared:4 - " + type_and_options + "\n";
  }

  std::map<std::string, std::string> files;
  unsigned affinity = 64;
  std::string gomaxprocs;
  std::string gomemlimit;
};

TEST_CASE_FIXTURE(FakeMachine, "limits: without a cgroup, only the CPU affinity counts") {
  CHECK(limits().cpus.value == 64);
  CHECK(limits().cpus.source == "CPU affinity");
  CHECK(limits().memory.value == 0);
  CHECK(limits().problems.empty());
}

TEST_CASE_FIXTURE(FakeMachine, "limits: only a limit of cgroup v2 covers socket buffers") {
  const ReadSystemFile read = [this](const std::string& path) {
    return files.contains(path) ? std::optional(files[path]) : std::nullopt;
  };
  files["/proc/self/cgroup"] = "1:memory:/\n0::/pod/etcd";
  files["/sys/fs/cgroup/memory/memory.limit_in_bytes"] = "536870912";
  files["/sys/fs/cgroup/pod/memory.max"] = files["/sys/fs/cgroup/pod/etcd/memory.max"] = "max";
  CHECK(read_cgroup_limits(read).socket_statistics.empty());
  files["/sys/fs/cgroup/pod/memory.max"] = "536870912";
  const std::string statistics = read_cgroup_limits(read).socket_statistics;
  CHECK(read_socket_bytes(read, statistics) == 0);
  files["/sys/fs/cgroup/pod/etcd/memory.stat"] = "anon 1\nsock 8192\nsock_throttled 2\n";
  CHECK(read_socket_bytes(read, statistics) == 8192);
}

TEST_CASE_FIXTURE(FakeMachine, "limits: the strictest ancestor in cgroup v2 counts") {
  mount("/", "/cg\\040two", "cgroup2 cgroup2 rw");
  files["/proc/self/cgroup"] = "0::/pods/a:b/etcd";
  files["/cg two/pods/memory.max"] = "1073741824";
  files["/cg two/pods/a:b/memory.max"] = "536870912";
  files["/cg two/pods/a:b/etcd/memory.max"] = "max";
  files["/cg two/pods/other/memory.max"] = "1048576";
  files["/cg two/pods/cpu.max"] = "250000 100000";
  files["/cg two/pods/a:b/etcd/cpu.max"] = "max 100000";
  CHECK(limits().memory.value == 512 * kLimitMiB);
  CHECK(limits().memory.source == "/cg two/pods/a:b/memory.max");
  CHECK(limits().hard_memory_bytes == 512 * kLimitMiB);
  CHECK(limits().cpus.value == 3);
  CHECK(limits().problems.empty());
  affinity = 2;
  CHECK(limits().cpus.value == 2);
}

TEST_CASE_FIXTURE(FakeMachine, "limits: a cgroup namespace shows the container at the root") {
  mount("/", "/sys/fs/cgroup", "cgroup2 cgroup2 rw");
  files["/proc/self/cgroup"] = "0::/";
  files["/sys/fs/cgroup/cpu.max"] = "10000 100000";
  files["/sys/fs/cgroup/memory.high"] = "67108864";
  CHECK(limits().cpus.value == 1);
  CHECK(limits().memory.value == 64 * kLimitMiB);
  CHECK(limits().hard_memory_bytes == 0);
  files["/proc/self/cgroup"] = "0::/../outside";
  CHECK(limits().cpus.value == 64);
  CHECK(limits().memory.value == 0);
}

TEST_CASE_FIXTURE(FakeMachine, "limits: cgroup v1 may mount only the container's own cgroup") {
  mount("/docker/1", "/sys/fs/cgroup/cpu,cpuacct", "cgroup cgroup rw,cpu,cpuacct");
  mount("/docker/1", "/sys/fs/cgroup/memory", "cgroup cgroup rw,memory");
  files["/proc/self/cgroup"] = "5:cpuset:/x\n4:cpu,cpuacct:/docker/1\n3:memory:/docker/1\n0::/";
  files["/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us"] = "100000";
  files["/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_period_us"] = "50000";
  files["/sys/fs/cgroup/memory/memory.limit_in_bytes"] = "9223372036854771712";
  CHECK(limits().cpus.value == 2);
  CHECK(limits().memory.value == 0);
  files["/sys/fs/cgroup/memory/memory.stat"] = "cache 0\nhierarchical_memory_limit 134217728";
  files["/sys/fs/cgroup/cpu,cpuacct/cpu.cfs_quota_us"] = "-1";
  CHECK(limits().cpus.value == 64);
  CHECK(limits().memory.value == 128 * kLimitMiB);
  CHECK(limits().problems.empty());
  files["/proc/self/cgroup"] = "3:memory:/docker/12";
  CHECK(limits().memory.value == 0);
}

TEST_CASE_FIXTURE(FakeMachine, "limits: Go's variables combine with the cgroup") {
  files["/sys/fs/cgroup/cpu.max"] = "100000 100000";
  files["/sys/fs/cgroup/memory.max"] = "536870912";
  gomaxprocs = "6";
  gomemlimit = "400MiB";
  CHECK(limits().cpus.value == 6);
  CHECK(limits().memory.value == 400 * kLimitMiB);
  CHECK(limits().memory.source == "GOMEMLIMIT");
  CHECK(limits().hard_memory_bytes == 512 * kLimitMiB);
  for (const char* const higher : {"1GiB", "off"}) {
    gomemlimit = higher;
    CHECK(limits().memory.value == 512 * kLimitMiB);
  }
  gomemlimit = "0";
  gomaxprocs = "100000";
  CHECK(limits().memory.value == 32 * kLimitMiB);
  CHECK(limits().cpus.value == 256);
}

TEST_CASE_FIXTURE(FakeMachine, "limits: each malformed value is reported once and ignored") {
  files["/sys/fs/cgroup/cpu.max"] = "100000 0";
  files["/sys/fs/cgroup/memory.max"] = "512M";
  gomaxprocs = "0.5";
  gomemlimit = "512Mi";
  const ResourceLimits found = limits();
  CHECK(found.cpus.value == 64);
  CHECK(found.memory.value == 0);
  REQUIRE(found.problems.size() == 4);
  CHECK(found.problems[1] ==
        "/sys/fs/cgroup/memory.max contains \"512M\" instead of a number of bytes");
}

TEST_CASE("limits: GOMEMLIMIT has Go's syntax") {
  CHECK(parse_go_memory_limit("123") == 123);
  CHECK(parse_go_memory_limit("123B") == 123);
  CHECK(parse_go_memory_limit("2KiB") == 2048);
  CHECK(parse_go_memory_limit("3TiB") == std::int64_t{3} << 40);
  for (const char* const bad : {"", "MiB", "-1", "1.5GiB", "1GB", "1 MiB", "1mib", "OFF",
                                "8388608TiB", "9223372036854775808"}) {
    CAPTURE(bad);
    CHECK_FALSE(parse_go_memory_limit(bad));
  }
}

}  // namespace
}  // namespace truss
