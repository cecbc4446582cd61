#include "endpoints/memory_metrics.h"

namespace truss::api {

void add_memory_limit(MetricsText& out, const Context& context) {
  const MemoryGate::Counts counts = context.memory_gate.counts();
  out.gauge("truss_memory_limit_bytes", "The memory limit in bytes, or 0 if there is none.",
            static_cast<double>(context.memory_gate.refresh_limit()));
  out.gauge("truss_memory_used_bytes",
            "Memory that counts toward the limit, in bytes. Mapped files do not count.",
            static_cast<double>(anonymous_memory()));
  out.gauge("truss_memory_waiting_requests", "Number of large reads that are waiting for memory.",
            static_cast<double>(counts.waiting));
  out.counter("truss_memory_delayed_requests_total",
              "Total number of large reads that had to wait for memory.",
              static_cast<double>(counts.delayed));
  out.counter("truss_memory_rejections_total",
              "Total number of reads and writes that were rejected for lack of memory.",
              static_cast<double>(counts.rejected));
}

}  // namespace truss::api
