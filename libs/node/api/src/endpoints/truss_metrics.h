#pragma once

#include "calls/context.h"
#include "calls/dispatcher.h"
#include "truss/common/metrics_text.h"
#include "truss/server/maintenance.h"

namespace truss::api {

/// Adds the metrics that etcd lacks. Their names start with `truss_`.
void add_truss_metrics(MetricsText& out, const Context& context, const server::Status& status,
                       const server::Counters& counters);
/// Adds the memory limit, its use, and the requests that it has delayed or rejected.
void add_memory_limit(MetricsText& out, const Context& context);
/// Adds the counts of slow requests and of audit lines, which etcd lacks.
void add_request_log_metrics(MetricsText& out, const Dispatcher& dispatcher);

}  // namespace truss::api
