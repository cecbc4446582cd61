#include "endpoints/go_runtime_metrics.h"

#include <cstdint>
#include <limits>
#include <string_view>

namespace truss::api {
namespace {

constexpr std::string_view kMemory =
    "Resident memory in bytes, excluding mapped files. Replaces the Go heap size.";
constexpr std::string_view kNone =
    "Always 0, because Truss has no Go runtime or garbage collector.";
constexpr std::string_view kUncounted =
    "Always NaN, because only the Go runtime measures this value.";

void add_memory(MetricsText& out, double bytes) {
  for (const std::string_view name :
       {"go_memstats_alloc_bytes", "go_memstats_heap_alloc_bytes", "go_memstats_heap_inuse_bytes",
        "go_memstats_heap_sys_bytes", "go_memstats_sys_bytes"}) {
    out.gauge(name, kMemory, bytes);
  }
}

void add_absent(MetricsText& out) {
  for (const std::string_view name :
       {"go_memstats_buck_hash_sys_bytes", "go_memstats_gc_cpu_fraction",
        "go_memstats_gc_sys_bytes", "go_memstats_heap_idle_bytes",
        "go_memstats_heap_released_bytes", "go_memstats_last_gc_time_seconds",
        "go_memstats_mcache_inuse_bytes", "go_memstats_mcache_sys_bytes",
        "go_memstats_mspan_inuse_bytes", "go_memstats_mspan_sys_bytes", "go_memstats_next_gc_bytes",
        "go_memstats_other_sys_bytes"}) {
    out.gauge(name, kNone, 0);
  }
  out.counter("go_memstats_lookups_total", kNone, 0);
  out.summary("go_gc_duration_seconds", kNone, 0, 0);
}

void add_uncounted(MetricsText& out) {
  constexpr double kNaN = std::numeric_limits<double>::quiet_NaN();
  for (const std::string_view name :
       {"go_gc_gogc_percent", "go_memstats_heap_objects", "go_memstats_stack_inuse_bytes",
        "go_memstats_stack_sys_bytes"}) {
    out.gauge(name, kUncounted, kNaN);
  }
  for (const std::string_view name :
       {"go_memstats_alloc_bytes_total", "go_memstats_frees_total", "go_memstats_mallocs_total"}) {
    out.counter(name, kUncounted, kNaN);
  }
}

}  // namespace

void add_go_runtime(MetricsText& out, const ProcessStats& process, ProcessLimits limits) {
  out.gauge("go_info", "Information about the Go environment.", 1, {{"version", "none (C++23)"}});
  out.gauge("go_goroutines", "Number of threads in this process. Truss has no goroutines.",
            static_cast<double>(process.threads));
  out.gauge("go_threads", "Number of threads in this process.",
            static_cast<double>(process.threads));
  out.gauge("go_sched_gomaxprocs_threads", "Number of CPU cores that this process uses.",
            limits.cpus);
  constexpr std::uint64_t kNoLimit = std::numeric_limits<std::int64_t>::max();
  out.gauge("go_gc_gomemlimit_bytes",
            "The memory limit in bytes, or the maximum value if there is none.",
            static_cast<double>(limits.memory_bytes != 0 ? limits.memory_bytes : kNoLimit));
  add_memory(out, static_cast<double>(process.own_bytes));
  add_absent(out);
  add_uncounted(out);
}

}  // namespace truss::api
