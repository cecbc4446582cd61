#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <string>

namespace truss::peertool {

/// etcd rejects a longer election timeout.
inline constexpr std::uint64_t kMaxElectionMs = 50'000;

struct Timeouts {
  std::uint64_t heartbeat_ms = 0;
  std::uint64_t election_ms = 0;

  std::string flags() const {
    return "--heartbeat-interval=" + std::to_string(heartbeat_ms) +
           " --election-timeout=" + std::to_string(election_ms);
  }
};

/// `round_trip_ms` is the median. Heartbeats are at least 1.5 round trips apart. The election
/// timeout covers ten heartbeats, ten round trips with a slow sync each, and three times the
/// longest delay of a heartbeat under load.
inline Timeouts recommend_timeouts(double round_trip_ms, double sync_ms, double longest_delay_ms) {
  const auto rounded_up = [](double ms, double step) { return std::ceil(ms / step - 1e-9) * step; };
  const double heartbeat = std::max(100.0, rounded_up(1.5 * round_trip_ms, 10));
  const double election =
      std::max(10 * heartbeat,
               rounded_up(std::max(10 * (round_trip_ms + sync_ms), 3 * longest_delay_ms), 100));
  return {static_cast<std::uint64_t>(std::min<double>(heartbeat, kMaxElectionMs / 10.0)),
          static_cast<std::uint64_t>(std::min<double>(election, kMaxElectionMs))};
}

}  // namespace truss::peertool
