// Derives thread counts and buffer sizes from the CPUs and the memory that the process may use. See
// docs/decisions/0028-container-limits.md.

#include <algorithm>

#include "options/groups.h"

namespace truss::member {
namespace {

/// Lets the partly received requests of the peer port and of the metrics port each use `share`
/// bytes. etcd needs at least two copies of a request, so half of the memory covers any burst that
/// it serves.
void limit_unfinished_requests(std::uint64_t share, net::ServerOptions& net) {
  // The minimum has room for an incoming snapshot, and for the largest request encoded as JSON.
  const std::size_t least = (8U << 20) + 2 * net.max_receive_message_bytes;
  net.max_unfinished_request_bytes =
      std::max(least, std::min<std::size_t>(share, net.max_unfinished_request_bytes));
}

/// Applies a limit that comes from the environment instead of --memory-limit. The operator did not
/// request it, so requests are rejected only at the cgroup's hard limit, where the kernel would
/// kill the member.
void use_derived_limit(const ResourceSources& sources, const ResourceLimits& limits,
                       Options& options) {
  options.api.memory_limit = limits.memory.value;
  options.api.hard_memory_limit = [read = sources.read] {
    return read_cgroup_limits(read).memory_max.value;
  };
  const std::uint64_t hard = limits.hard_memory_bytes;
  if (hard != 0) limit_unfinished_requests(hard / 2, options.net);
}

/// Lets the memory limit cover the socket buffers, if the cgroup's limit does.
void count_socket_buffers(const ResourceSources& sources, std::uint64_t hard_limit,
                          Options& options) {
  const CgroupLimits cgroup = read_cgroup_limits(sources.read);
  if (cgroup.socket_statistics.empty()) return;
  options.api.socket_memory = [read = sources.read, path = cgroup.socket_statistics] {
    return read_socket_bytes(read, path);
  };
  options.api.memory_beyond_limit =
      cgroup.memory_max.value - std::min(cgroup.memory_max.value, hard_limit);
}

/// Sizes the network buffers and, under a memory limit, the raft entries that are kept in memory.
void size_buffers(Options& options) {
  options.net.unsent_kernel_bytes = net::kMultiplexedUnsentBytes;
  // The upper bound is grpc-go's largest window.
  options.net.stream_window_bytes = static_cast<std::uint32_t>(
      std::min<std::size_t>(options.net.max_receive_message_bytes, 16 << 20));
  options.net.stream_high_water = api::kUnsentWhenShort;
  options.net.stream_low_water = api::kUnsentWhenShort / 2;
  const std::uint64_t limit = options.api.memory_limit;
  if (limit == 0) return;
  std::uint64_t& raft_log_bytes = options.server.snapshot_catchup_bytes;
  raft_log_bytes = std::clamp<std::uint64_t>(limit / 16, 4 << 20, raft_log_bytes);
  std::uint64_t& unsynced_bytes = options.server.max_unsynced_bytes;
  unsynced_bytes = std::clamp<std::uint64_t>(limit / 16, 4 << 20, unsynced_bytes);
}

}  // namespace

void fit_to_resources(const ResourceSources& sources, bool memory_limit_given, Options& options,
                      Logger& logger) {
  const ResourceLimits limits = find_resource_limits(sources);
  for (const std::string& problem : limits.problems) {
    logger.warn("ignoring a malformed resource limit", {{"error", std::string_view(problem)}});
  }
  options.server.processors = static_cast<unsigned>(limits.cpus.value);
  const bool threads_given = options.client_threads != 0;
  // The other half of the CPUs is for the WAL, the apply loop, the backend and watches.
  if (!threads_given) options.client_threads = std::clamp(options.server.processors / 2, 1U, 16U);
  // Large reads leave a quarter of the CPUs to small requests.
  options.api.read_threads = std::clamp(options.server.processors * 3 / 4, 1U, 32U);
  std::string_view memory_source = memory_limit_given ? "--memory-limit" : "none";
  std::uint64_t hard_limit = limits.hard_memory_bytes;
  if (const std::uint64_t limit = options.api.memory_limit; limit != 0) {
    hard_limit = hard_limit == 0 ? limit : std::min(hard_limit, limit);
    limit_unfinished_requests(limit / 2, options.net);
  } else if (!memory_limit_given && limits.memory.value != 0) {
    use_derived_limit(sources, limits, options);
    memory_source = limits.memory.source;
  }
  size_buffers(options);
  count_socket_buffers(sources, hard_limit, options);
  // A leader keeps three eighths of the hard limit as log entries for a lagging member, and more
  // only in spare memory.
  options.knows_spare_memory =
      options.api.memory_limit != 0 && options.api.memory_limit <= hard_limit;
  if (hard_limit != 0)
    options.server.max_log_bytes = std::max<std::uint64_t>(hard_limit / 8 * 3, 4 << 20);
  logger.info(
      "chose the thread counts and the memory limit",
      {{"cpus", limits.cpus.value},
       {"cpus-from", std::string_view(limits.cpus.source)},
       {"client-threads", std::uint64_t{options.client_threads}},
       {"client-threads-from", std::string_view(threads_given ? "--client-threads" : "cpus")},
       {"memory-limit", options.api.memory_limit},
       {"memory-limit-from", memory_source}});
}

}  // namespace truss::member
