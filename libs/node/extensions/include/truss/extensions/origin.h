#pragma once

#include <string>
#include <string_view>

/// A restored cluster has the same IDs as a new one, and its first snapshot has the index and the
/// term of the last bootstrap entry. Raft therefore takes an empty member that has bootstrapped for
/// one that has the restored data. Such a member asks its peers before it votes or follows them.
namespace truss::extensions {

/// The request is empty.
inline constexpr const char* kOriginExtension = "origin";

/// Format: the text `restored`, or nothing.
struct OriginResponse {
  static constexpr std::string_view kRestoredText = "restored";

  bool restored = false;  ///< the responder's log starts at a restore

  std::string encode() const { return std::string(restored ? kRestoredText : ""); }
  static OriginResponse decode(std::string_view text) { return {text == kRestoredText}; }
};

}  // namespace truss::extensions
