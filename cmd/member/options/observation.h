#pragma once

#include <string>
#include <vector>

#include "options.h"

namespace truss::member {

/// What is logged as slow and shown to those who watch over a member.
Result<> set_observation(const Settings& settings, Options& out);

/// Completes the options of tracing, if it is on, by `OTEL_RESOURCE_ATTRIBUTES` and
/// `OTEL_EXPORTER_OTLP_[TRACES_]HEADERS`. `environment`: lines `NAME=value`. A malformed entry is
/// passed over with a warning.
void add_otel_variables(const std::vector<std::string>& environment, Options& out);

}  // namespace truss::member
