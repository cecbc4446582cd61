#pragma once

#include <optional>
#include <string>
#include <vector>

#include "truss/peertool/doctor.h"

namespace truss::peertool {

/// A link below this rate, which is 20 Mbit/s, has low bandwidth.
inline constexpr double kAdequateBytesPerSecond = 2.5e6;

/// The part of a network check that concerns bandwidth, loss and large packets.
struct PathVerdict {
  std::vector<Measure> measures{};
  std::vector<std::string> faults{};      ///< see Check::faults
  std::vector<std::string> advice{};      ///< one sentence for each fault and direction
  std::vector<std::string> unmeasured{};  ///< such as `inbound bandwidth`
  /// What the bursts carried where they gave no rate, such as `8.0 MiB inbound in 712 ms`.
  std::vector<std::string> bursts{};
  /// `bandwidth at least`: the average rate of those bursts in the slower direction, if it is
  /// adequate. It affects no verdict, because a rate limiter may allow less over a longer time.
  std::optional<Measure> carried{};
};

/// Evaluates the results of probe_path(). Each measure is that of the worse direction.
PathVerdict judge_path(const PeerFindings& peer);

}  // namespace truss::peertool
