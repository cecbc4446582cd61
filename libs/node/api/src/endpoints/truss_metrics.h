#pragma once

#include "calls/context.h"
#include "truss/common/metrics_text.h"
#include "truss/server/maintenance.h"

namespace truss::api {

/// Adds the metrics that etcd lacks. Their names start with `truss_`.
void add_truss_metrics(MetricsText& out, const Context& context, const server::Status& status,
                       const server::Counters& counters);

}  // namespace truss::api
