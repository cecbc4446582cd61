#pragma once

#include "truss/common/log_outputs.h"

namespace truss {

/// Installs handlers that write one log line before the process dies from a failed sync, a broken
/// invariant, an uncaught exception or a fatal signal. The process then exits as it would have
/// without the handlers.
void log_crashes(const LogOptions& log);

/// Makes SIGALRM end the process with `code` in two seconds. Call it when the process has decided
/// to exit, because a stalled log output can block both its last lines and the cleanup in exit().
void set_exit_deadline(int code) noexcept;

/// Makes the handlers of log_crashes() also remove the file at `path`. Call it once.
void remove_at_crash(const std::string& path);

}  // namespace truss
