#pragma once

#include "options.h"
#include "options/discovery.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"

namespace truss::member {

/// Discovers the initial members of a new cluster and stores them in `options`. Blocks until all of
/// them have registered. Does nothing if the member already has data. An error is one line,
/// suitable for the log.
/// \param pause  see discovery::Pause
Result<> discover(const DiscoveryOptions& how, Options& options, FileSystem& files, Clock& clock,
                  Logger& logger, const discovery::Pause& pause);

}  // namespace truss::member
