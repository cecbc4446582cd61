#pragma once

#include "options.h"
#include "truss/common/resource_limits.h"

namespace truss::member {

/// Sets the thread counts, the memory limit and the sizes that depend on them, as far as no flag
/// has set them. Logs one line with the choices, and a warning for each malformed source.
/// \param memory_limit_given  `--memory-limit` was set, possibly to 0
void fit_to_resources(const ResourceSources& sources, bool memory_limit_given, Options& options,
                      Logger& logger);

}  // namespace truss::member
