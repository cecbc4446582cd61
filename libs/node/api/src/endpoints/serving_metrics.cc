#include "endpoints/serving_metrics.h"

#include <algorithm>

namespace truss::api {
namespace {

void add_serving_state(MetricsText& out, server::ServingState current) {
  using enum server::ServingState;
  for (const server::ServingState state : {kServing, kDegraded, kNotServing}) {
    out.gauge("truss_serving_state",
              "1 for the member's current state. A 'degraded' member has a local fault but keeps "
              "its clients. A 'not_serving' member turns them away.",
              state == current ? 1 : 0, {{"state", server::state_name(state)}});
  }
}

void add_local_faults(MetricsText& out, const std::vector<server::ActiveFault>& active) {
  for (const server::Fault fault : server::kFaults) {
    const auto found = std::ranges::find(active, fault, &server::ActiveFault::fault);
    out.gauge("truss_local_fault",
              "0 if the member does not have this fault, 1 if the fault keeps it from leading "
              "well, and 2 if the fault keeps it from serving clients.",
              found == active.end() ? 0 : static_cast<int>(found->condition),
              {{"fault", server::fault_name(fault)}});
  }
}

void add_disk_state(MetricsText& out, const server::Status& status) {
  out.gauge("truss_disk_full", "1 if only the disk reserve is left, so that puts are rejected.",
            status.disk_space == server::DiskSpace::kFull ? 1 : 0);
  out.gauge("truss_disk_low", "1 if the disk is nearly full or full.",
            status.disk_space == server::DiskSpace::kAmple ? 0 : 1);
  out.gauge("truss_disk_reserve_bytes", "Size of the disk reserve. 0 if the reserve is disabled.",
            static_cast<double>(status.disk_reserve_bytes));
}

}  // namespace

void add_serving(MetricsText& out, const server::Status& status, const server::Config& config) {
  add_serving_state(out, status.serving.state);
  add_local_faults(out, status.serving.faults);
  add_disk_state(out, status);
  // Without a reserve, the member does not measure its disks, and 0 would look like a full disk.
  if (config.disk_reserve_bytes == 0) return;
  out.gauge("truss_disk_free_bytes",
            "Free space on the fuller of the WAL and database disks, excluding the reserve.",
            static_cast<double>(status.disk_free_bytes));
}

}  // namespace truss::api
