#pragma once

#include "endpoints/process_stats.h"
#include "truss/api/metrics_text.h"

namespace truss::api {

/// What dashboards made for etcd ask of Go's runtime, as far as a program without one has it:
/// memory and threads are this process's, there is no garbage collector, and NaN is what nobody
/// counts.
void add_go_runtime(MetricsText& out, const ProcessStats& process);

}  // namespace truss::api
