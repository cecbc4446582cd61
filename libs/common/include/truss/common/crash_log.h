#pragma once

#include "truss/common/log_outputs.h"

namespace truss {

/// Installs handlers that write one log line before the process dies from a failed sync, a broken
/// invariant, an uncaught exception or a fatal signal. The process then exits as it would have
/// without the handlers.
void log_crashes(const LogOptions& log);

/// Makes those handlers also remove the file at `path`. Call it once.
void remove_at_crash(const std::string& path);

}  // namespace truss
