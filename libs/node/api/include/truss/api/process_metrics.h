#pragma once

#include "truss/api/metrics_text.h"

namespace truss::api {

/// Adds the process metrics that the kernel reports, such as CPU time, memory and file descriptors.
/// \param network  whether to add network traffic too, as etcd does since 3.6
void add_process(MetricsText& out, bool network);

}  // namespace truss::api
