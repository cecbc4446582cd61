#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "truss/common/bytes.h"

/// The messages with which a member finds out whether a compaction during a quota alarm would
/// cancel watches of a peer, and whether it would end that alarm.
namespace truss::extensions {

inline constexpr const char* kSlowWatchersExtension = "slow-watchers";

/// Format: the text ` ends-alarm` if the flag is set, and otherwise nothing.
struct SlowWatchersRequest {
  bool asks_about_alarm = false;  ///< Release 0.7.0 neither sets nor reads this flag.

  std::string encode() const;
  static SlowWatchersRequest decode(ByteView text);
};

/// Format: the number in decimal, followed by ` ends-alarm` if the flag is set.
struct SlowWatchersResponse {
  std::uint64_t slow_watchers = 0;
  bool ends_alarm = false;  ///< the member was asked, and can clear its own alarm

  std::string encode() const;
  /// Returns nullopt unless the text begins with a number.
  static std::optional<SlowWatchersResponse> decode(ByteView text);
};

}  // namespace truss::extensions
