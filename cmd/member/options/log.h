#pragma once

#include "options.h"
#include "truss/common/log_outputs.h"

namespace truss::member {

/// Reads the log level, format, outputs and rotation. Invalid values fail with etcd's messages.
Result<LogOptions> log_options(const Settings& settings);
/// Copies the log level, the outputs and the settings of the audit log into `out`. Errors: those of
/// log_options(), and invalid settings of the audit log.
Result<> set_log(Settings& settings, Options& out);

/// Logs the effective configuration in one line, with etcd's message and keys. Settings whose
/// default depends on the data directory's compatibility level appear only if they were set
/// explicitly.
void log_configuration(const Options& options, Logger& logger);

}  // namespace truss::member
