#pragma once

#include <string>
#include <vector>

#include "options.h"

namespace truss::member {

/// Sets the options for feature gates, slow-request warnings and tracing.
Result<> set_observation(const Settings& settings, Options& out);

/// If tracing is enabled, adds `OTEL_RESOURCE_ATTRIBUTES` and `OTEL_EXPORTER_OTLP_[TRACES_]HEADERS`
/// to its options. `environment` holds `NAME=value` strings. A malformed entry is skipped with a
/// warning.
void add_otel_variables(const std::vector<std::string>& environment, Options& out);

}  // namespace truss::member
