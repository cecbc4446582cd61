#pragma once

#include "truss/common/metrics_text.h"

namespace truss::api {

/// The limits that the process has chosen for itself.
struct ProcessLimits {
  unsigned cpus = 1;
  std::uint64_t memory_bytes = 0;  ///< 0 means no limit
};

/// Adds the process metrics that the kernel reports, such as CPU time, memory and file descriptors.
/// \param network  whether to add network traffic too, as etcd does since 3.6
void add_process(MetricsText& out, bool network, ProcessLimits limits = {});

}  // namespace truss::api
