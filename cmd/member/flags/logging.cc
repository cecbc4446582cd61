// Each row has a flag's name, type, default, handling and help text, optionally followed by the
// first and the last etcd release that know the flag (k36 is 3.6). See Flag in flag_table.h.

#include "flags/groups.h"

namespace truss::member {
namespace {

using enum FlagType;
using enum FlagUse;
using enum server::CompatLevel;

constexpr Flag kLoggingFlags[] = {
    {"logger", kString, "zap", kHonoured,
     "Logging library, for compatibility with etcd: zap, or capnslog at compatibility level 3.4. "
     "Truss writes the same log with either value."},
    {"log-outputs", kList, "default", kHonoured,
     "Comma-separated destinations of log messages: stderr, stdout, systemd/journal or file paths. "
     "The value default means stderr."},
    {"log-level", kLogLevel, "info", kHonoured,
     "Lowest severity of the messages to log: debug, info, warn, error, panic or fatal."},
    {"log-format", kString, "json", kHonoured,
     "Format of log messages: json (one object per line) or console (plain text).", k36},
    {"enable-log-rotation", kBool, "false", kHonoured,
     "Rotate the log file before it exceeds its maximum size. Requires exactly one file path in "
     "--log-outputs; --log-rotation-config-json sets the limits.",
     k35},
    {"log-rotation-config-json", kString, "", kHonoured,
     "JSON object that configures --enable-log-rotation and the rotation of --audit-log-file. "
     "Keys: maxsize (MiB per file, default "
     "100), maxage (days to keep old files), maxbackups (number of old files), localtime and "
     "compress (true or false). By default, all old files are kept uncompressed.",
     k35},
    {"audit-log", kString, "off", kHonoured,
     "Requests to record in the audit log, one JSON line each: off, writes (writes, lease "
     "expiries, "
     "logins and administrative actions) or all. The log names clients and keys, but never "
     "contains values, passwords or tokens."},
    {"audit-log-file", kString, "stdout", kHonoured,
     "Destination of the audit log that --audit-log enables: stdout, stderr or a file path. A file "
     "is always rotated, with the limits of --log-rotation-config-json."},
    {"log-output", kList, "default", kHonoured,
     "Deprecated alias of --log-outputs: comma-separated destinations of log messages.", k34, k34},
    {"log-package-levels", kString, "", kHonoured,
     "Per-package log levels of etcd's capnslog logger. Truss ignores this flag, as etcd does with "
     "--logger=zap. No default.",
     k34, k34},
    {"debug", kBool, "false", kHonoured, "Log debug messages. Equivalent to --log-level=debug.",
     k34, k34},
    {"enable-pprof", kBool, "false", kHonoured,
     "Serve CPU, thread and memory profiles at /debug/pprof/ on the client URLs. The profiles "
     "require no login and reveal the command line."},
    {"metrics", kString, "basic", kHonoured,
     "Detail of /metrics: basic, or extensive to add a latency histogram for each gRPC method."},
    {"listen-metrics-urls", kUrls, "", kHonoured,
     "Comma-separated additional URLs that serve monitoring endpoints (/metrics, /health, /ui) but "
     "not the key-value API. They require no login, except that /ui shows key prefixes only after "
     "one. By default, there are none."},
    {"warning-unary-request-duration", kDuration, "300ms", kHonoured,
     "Log a warning for each unary (non-streaming) gRPC request that takes longer than this "
     "duration.",
     k36},
    {"experimental-warning-unary-request-duration", kDuration, "0s", kHonoured,
     "Deprecated alias of --warning-unary-request-duration: the duration above which a unary "
     "request is logged as slow. 0 means 300ms.",
     k35, k36},
    {"warning-apply-duration", kDuration, "100ms", kHonoured,
     "Log a warning for each request that takes longer than this duration to apply.", k36},
    {"experimental-warning-apply-duration", kDuration, "100ms", kHonoured,
     "Deprecated alias of --warning-apply-duration: the apply time above which a request is logged "
     "as slow.",
     k34, k36},
    {"enable-distributed-tracing", kBool, "false", kHonoured,
     "Export a span for each sampled request to the OpenTelemetry collector at "
     "--distributed-tracing-address. Spans are sent unencrypted.",
     k36},
    {"distributed-tracing-address", kString, "localhost:4317", kHonoured,
     "Address (HOST:PORT) of the OpenTelemetry collector that receives spans. The connection uses "
     "gRPC without TLS.",
     k36},
    {"distributed-tracing-service-name", kString, "etcd", kHonoured,
     "Service name attached to exported spans.", k36},
    {"distributed-tracing-instance-id", kString, "", kHonoured,
     "Instance ID attached to exported spans. Use a different ID on each member. By default, the "
     "ID is empty.",
     k36},
    {"distributed-tracing-sampling-rate", kInt, "0", kHonoured,
     "Number of requests per million to trace, among the requests for which the client made no "
     "sampling decision.",
     k36},
    {"experimental-enable-distributed-tracing", kBool, "false", kHonoured,
     "Deprecated alias of --enable-distributed-tracing: export spans, unencrypted, to an "
     "OpenTelemetry collector.",
     k35, k36},
    {"experimental-distributed-tracing-address", kString, "localhost:4317", kHonoured,
     "Deprecated alias of --distributed-tracing-address: HOST:PORT of the OpenTelemetry collector, "
     "which is reached without TLS.",
     k35, k36},
    {"experimental-distributed-tracing-service-name", kString, "etcd", kHonoured,
     "Deprecated alias of --distributed-tracing-service-name: the service name attached to "
     "exported spans.",
     k35, k36},
    {"experimental-distributed-tracing-instance-id", kString, "", kHonoured,
     "Deprecated alias of --distributed-tracing-instance-id: the instance ID attached to exported "
     "spans. By default, the ID is empty.",
     k35, k36},
    {"experimental-distributed-tracing-sampling-rate", kInt, "0", kHonoured,
     "Deprecated alias of --distributed-tracing-sampling-rate: the number of requests per million "
     "to trace.",
     k35, k36},
};

}  // namespace

std::span<const Flag> logging_flags() { return kLoggingFlags; }

}  // namespace truss::member
