#include "endpoints/memory_metrics.h"

#include "truss/common/memory_meter.h"

namespace truss::api {

void add_memory_limit(MetricsText& out, const Context& context) {
  const net::MemoryAccount::Counts counts = context.memory->counts();
  out.gauge("truss_memory_limit_bytes", "The memory limit in bytes, or 0 if there is none.",
            static_cast<double>(context.memory->refresh_limit()));
  out.gauge("truss_memory_used_bytes",
            "Memory that counts toward the limit, in bytes. Mapped files do not count.",
            static_cast<double>(anonymous_memory()));
  out.gauge("truss_memory_waiting_requests",
            "Number of large requests and watch streams that are waiting for memory.",
            static_cast<double>(counts.waiting));
  out.counter(
      "truss_memory_delayed_requests_total",
      "Total number of times that a large request or a watch stream had to wait for memory.",
      static_cast<double>(counts.delayed));
  out.counter(
      "truss_memory_rejections_total",
      "Total number of requests, streams and connections that were rejected for lack of memory.",
      static_cast<double>(counts.rejected));
}

}  // namespace truss::api
