#pragma once

#include "calls/dispatcher.h"
#include "truss/common/metrics_text.h"

namespace truss::api {

/// Adds the counts of slow requests and of audit lines, which etcd lacks.
void add_request_log_metrics(MetricsText& out, const Dispatcher& dispatcher);

}  // namespace truss::api
