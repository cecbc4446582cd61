// Derives thread counts and buffer sizes from the CPUs and the memory that the process may use. See
// docs/decisions/0028-container-limits.md.

#include <algorithm>
#include <functional>
#include <memory>
#include <mutex>

#include "options/groups.h"
#include "truss/common/memory_ceiling.h"

/// jemalloc defines this function. It is null in a program that uses another allocator.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, std::size_t*, void*, std::size_t);

namespace truss::member {
namespace {

/// Compares the process's memory use with a limit that changes when the container is resized. A
/// MemoryCeiling has a fixed limit and samples at most ten times per second, which can miss a
/// burst, so this class replaces its MemoryCeiling whenever it needs a new sample. Thread: any.
class ResizableCeiling {
 public:
  explicit ResizableCeiling(std::function<std::uint64_t()> limit) : limit_(std::move(limit)) {}

  // Whether `bytes` more fit below the limit. The memory use is sampled again in three cases:
  // - A second has passed. The limit is then reread too.
  // - The requests since the last sample add up to 1/64 of the limit.
  // - The result would differ from that of the last sample.
  bool has_room(std::size_t bytes) {
    const std::lock_guard lock(mutex_);
    if (const MonoTime now = clock_.now(); !ceiling_ || now >= next_check_) {
      limit_bytes_ = limit_();
      next_check_ = now + std::chrono::seconds(1);
      unsampled_bytes_ = limit_bytes_;  // forces a sample
    }
    unsampled_bytes_ += bytes;
    if (unsampled_bytes_ < limit_bytes_ / 64 && had_capacity_ == ceiling_->has_room(bytes)) {
      return had_capacity_;
    }
    if (sample(bytes)) return true;
    // The allocator may still hold what an earlier burst has freed. 4096 stands for all arenas.
    if (mallctl != nullptr) (void)mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
    return sample(bytes);
  }

 private:
  // Measures the memory use now, and returns whether `bytes` more fit.
  bool sample(std::size_t bytes) {
    ceiling_ = std::make_unique<MemoryCeiling>(limit_bytes_, clock_, anonymous_memory);
    unsampled_bytes_ = 0;
    had_capacity_ = ceiling_->has_room(bytes);
    return had_capacity_;
  }

  const std::function<std::uint64_t()> limit_;
  SystemClock clock_;
  std::mutex mutex_;
  MonoTime next_check_{};
  std::uint64_t limit_bytes_ = 0;
  std::uint64_t unsampled_bytes_ = 0;
  bool had_capacity_ = true;  ///< at the last sample
  std::unique_ptr<MemoryCeiling> ceiling_;
};

/// Lets partly received requests use `share` bytes in total, while the process is below `limit`.
/// etcd needs at least two copies of a request, so half of the memory covers any burst it serves.
void limit_unfinished_requests(std::function<std::uint64_t()> limit, std::uint64_t share,
                               net::ServerOptions& net) {
  // The minimum has room for an incoming snapshot, and for the largest request encoded as JSON.
  const std::size_t least = (8U << 20) + 2 * net.max_receive_message_bytes;
  net.max_unfinished_request_bytes =
      std::max(least, std::min<std::size_t>(share, net.max_unfinished_request_bytes));
  net.has_memory = [ceiling = std::make_shared<ResizableCeiling>(std::move(limit))](
                       std::size_t bytes) { return ceiling->has_room(bytes); };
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
  if (hard != 0) limit_unfinished_requests(options.api.hard_memory_limit, hard / 2, options.net);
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
  raft_log_bytes = std::clamp<std::uint64_t>(limit / 8, 4 << 20, raft_log_bytes);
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
  if (const std::uint64_t limit = options.api.memory_limit; limit != 0) {
    limit_unfinished_requests([limit] { return limit; }, limit / 2, options.net);
  } else if (!memory_limit_given && limits.memory.value != 0) {
    use_derived_limit(sources, limits, options);
    memory_source = limits.memory.source;
  }
  size_buffers(options);
  // A leader keeps at most three eighths of the hard limit as log entries for a lagging member.
  if (limits.hard_memory_bytes != 0)
    options.server.max_log_bytes = limits.hard_memory_bytes / 8 * 3;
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
