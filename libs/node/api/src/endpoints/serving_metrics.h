#pragma once

#include "truss/common/metrics_text.h"
#include "truss/server/config.h"
#include "truss/server/maintenance.h"

namespace truss::api {

/// Adds the serving state, its causes, and the disk space.
void add_serving(MetricsText& out, const server::Status& status, const server::Config& config);

}  // namespace truss::api
