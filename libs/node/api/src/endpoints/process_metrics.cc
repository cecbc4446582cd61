#include "truss/api/process_metrics.h"

#include "endpoints/go_runtime_metrics.h"
#include "endpoints/process_stats.h"

namespace truss::api {
namespace {

double to_double(std::uint64_t v) { return static_cast<double>(v); }

}  // namespace

void add_process(MetricsText& out, bool network, ProcessLimits limits) {
  const ProcessStats p = read_process_stats();
  out.counter("process_cpu_seconds_total", "Total user and system CPU time spent in seconds.",
              p.cpu_seconds);
  out.gauge("process_resident_memory_bytes", "Resident memory size in bytes.",
            to_double(p.resident_bytes));
  out.gauge("process_virtual_memory_bytes", "Virtual memory size in bytes.",
            to_double(p.virtual_bytes));
  out.gauge("process_virtual_memory_max_bytes",
            "Maximum amount of virtual memory available in bytes.", to_double(p.max_virtual_bytes));
  out.gauge("process_start_time_seconds", "Start time of the process since unix epoch in seconds.",
            p.start_seconds);
  out.gauge("process_open_fds", "Number of open file descriptors.", to_double(p.open_fds));
  out.gauge("process_max_fds", "Maximum number of open file descriptors.", to_double(p.max_fds));
  if (network) {
    out.counter("process_network_receive_bytes_total",
                "Number of bytes received by the process over the network.",
                to_double(p.received_bytes));
    out.counter("process_network_transmit_bytes_total",
                "Number of bytes sent by the process over the network.", to_double(p.sent_bytes));
  }
  add_go_runtime(out, p, limits);
  out.gauge("os_fd_used", "The number of used file descriptors.", to_double(p.open_fds));
  out.gauge("os_fd_limit", "The file descriptor limit.", to_double(p.max_fds));
}

}  // namespace truss::api
