#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/log.h"

namespace truss {

/// The format of log lines: JSON, or tab-separated text that ends with the fields as JSON.
enum class LogFormat : std::uint8_t { kJson, kConsole };

/// When a log file is rotated, and how long rotated files are kept. The name of a rotated file
/// contains the time of rotation: `etcd-2026-01-31T15-04-05.000.log`.
struct LogRotation {
  std::uint64_t max_size_bytes = std::uint64_t{100} << 20;
  std::uint32_t max_age_days = 0;  ///< 0 means no age limit
  std::uint32_t max_backups = 0;   ///< 0 keeps all rotated files
  bool local_time = false;         ///< use local time instead of UTC in file names
  bool compress = false;           ///< compress rotated files with gzip
};

struct LogOptions {
  LogLevel level = LogLevel::kInfo;
  LogFormat format = LogFormat::kJson;
  /// Log destinations. Each is `default` (stderr), `stderr`, `stdout`, `systemd/journal`, or the
  /// path of a file to append to.
  std::vector<std::string> outputs = {"default"};
  std::optional<LogRotation> rotation;  ///< applies to the outputs that are files
  std::string identifier = "member";    ///< SYSLOG_IDENTIFIER in the journal
  std::string journal = "/run/systemd/journal/socket";

  /// Whether one of the outputs is stderr.
  bool on_stderr() const;
};

/// Creates a logger that writes to all outputs in `options`.
/// Errors: if an output cannot be opened, the message matches etcd's: `open sink "/log/x": open
/// /log/x: permission denied`.
Result<std::unique_ptr<Logger>> open_log(const LogOptions& options);

/// Like open_log(), but the lines are written by a thread of the logger. If an output stalls, one
/// call waits for up to 100 ms, and later lines are queued or dropped until the output recovers.
Result<std::unique_ptr<Logger>> open_queued_log(const LogOptions& options);

}  // namespace truss
