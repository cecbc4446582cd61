#pragma once

#include <string>
#include <vector>

#include "options.h"
#include "settings.h"
#include "truss/common/log_outputs.h"
#include "truss/common/resource_limits.h"
#include "truss/server/config.h"

/// The functions that turn each group of settings into Options. Each group has a source file in
/// this directory.
namespace truss::member {

/// Fills in the server's configuration: cluster, timeouts, limits and maintenance. Invalid values
/// fail with etcd's messages.
Result<> set_server(Settings& settings, server::Config& config);

/// Returns the IPv4 address of the default route's interface, which is the address that other
/// machines most likely reach. Returns an empty string if there is no default route.
std::string default_host();

/// Sets the TLS options for https URLs. The listen URLs in `out` must already be set. Invalid
/// values fail with etcd's messages.
Result<> set_tls(Settings& settings, Options& out);

/// Sets the access control options: CORS origins, allowed hosts, password hashing and tokens.
void set_access(Settings& settings, Options& out);

/// Sets the options for sockets, threads, memory, disk space and startup. Errors: a
/// `--memory-limit` that is too small for an idle member.
Result<> set_process(const Settings& settings, Options& out);

/// Reads the log level, format, outputs and rotation. Invalid values fail with etcd's messages.
Result<LogOptions> log_options(const Settings& settings);
/// Copies the log level, the outputs and the settings of the audit log into `out`. Errors: those of
/// log_options(), and invalid settings of the audit log.
Result<> set_log(Settings& settings, Options& out);

/// Logs the effective configuration in one line, with etcd's message and keys. Settings whose
/// default depends on the data directory's compatibility level appear only if they were set
/// explicitly.
void log_configuration(const Options& options, Logger& logger);

/// Sets the options for feature gates, slow-request warnings and tracing.
Result<> set_observation(const Settings& settings, Options& out);

/// If tracing is enabled, adds `OTEL_RESOURCE_ATTRIBUTES` and `OTEL_EXPORTER_OTLP_[TRACES_]HEADERS`
/// to its options. `environment` holds `NAME=value` strings. A malformed entry is skipped with a
/// warning.
void add_otel_variables(const std::vector<std::string>& environment, Options& out);

/// Sets the thread counts, the memory limit and the sizes that depend on them, as far as no flag
/// has set them. Logs one line with the choices, and a warning for each malformed source.
/// \param memory_limit_given  `--memory-limit` was set, possibly to 0
void fit_to_resources(const ResourceSources& sources, bool memory_limit_given, Options& options,
                      Logger& logger);

}  // namespace truss::member
