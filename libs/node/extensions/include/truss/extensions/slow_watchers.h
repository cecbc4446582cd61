#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "truss/common/bytes.h"

/// The messages with which a member finds out whether a compaction during a quota alarm would
/// cancel watches of a peer, and whether it would end that alarm.
namespace truss::extensions {

inline constexpr const char* kSlowWatchersExtension = "slow-watchers";

/// The body of every request. Without this text, a member of release 0.9.0 never sets `ends_alarm`.
inline constexpr const char* kSlowWatchersRequest = " ends-alarm";

/// Format: the number in decimal, followed by ` ends-alarm` if the flag is set.
struct SlowWatchersResponse {
  std::uint64_t slow_watchers = 0;
  bool ends_alarm = false;  ///< the member can clear its own alarm

  std::string encode() const;
  /// Returns nullopt unless the text begins with a number.
  static std::optional<SlowWatchersResponse> decode(ByteView text);
};

}  // namespace truss::extensions
