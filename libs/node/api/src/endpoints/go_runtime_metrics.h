#pragma once

#include "endpoints/process_stats.h"
#include "truss/api/process_metrics.h"

namespace truss::api {

/// Adds the Go runtime metrics that etcd dashboards query. Memory and thread metrics describe this
/// process, garbage collector metrics are 0, and metrics without an equivalent are NaN.
void add_go_runtime(MetricsText& out, const ProcessStats& process, ProcessLimits limits);

}  // namespace truss::api
