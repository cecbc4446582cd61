#pragma once

#include "calls/context.h"
#include "truss/common/metrics_text.h"

namespace truss::api {

/// Adds the memory limit, its use, and the requests that it has delayed or rejected.
void add_memory_limit(MetricsText& out, const Context& context);

}  // namespace truss::api
