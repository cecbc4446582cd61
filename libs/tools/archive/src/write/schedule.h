#pragma once

#include <algorithm>

#include "truss/archive/object_header.h"

// The timeouts of writers and standbys, most of which derive from the writer's --every. They decide
// when a standby takes over and when the health check fails. Safety comes from conditional writes,
// not from timing.
namespace truss::archive {

/// Returns the --every of the archiver that wrote `header`.
inline Duration writer_interval(const ObjectHeader& header) {
  constexpr std::uint64_t kYearMs = std::uint64_t{365} * 86'400'000;
  return std::chrono::milliseconds(std::min(header.interval_ms, kYearMs));
}

/// HashKV reads the whole database, so --command-timeout does not apply to it.
inline constexpr Duration kHashTimeout = std::chrono::minutes(10);

/// A writer stores a segment after this long, even if nothing has changed.
inline Duration heartbeat_interval(Duration every) { return 3 * every; }
/// A standby takes over when the cluster has been ahead of the archive for this long.
inline Duration lag_timeout(Duration every) { return 2 * every + std::chrono::seconds(1); }
/// A standby takes over, and the health check fails, after this long without a new segment.
inline Duration silence_timeout(Duration every) { return 6 * every + std::chrono::seconds(2); }

}  // namespace truss::archive
