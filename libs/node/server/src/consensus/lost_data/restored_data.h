#pragma once

#include <string_view>

/// A restored cluster has the same IDs as a new one, and its first snapshot has the index and the
/// term of the last bootstrap entry. Raft therefore takes an empty member that has bootstrapped for
/// one that has the restored data. Such a member asks its peers before it votes or follows them.
namespace truss::server {

/// The request is empty.
inline constexpr const char* kOriginExtension = "origin";
/// The response of a member whose log starts at a restore. Other members send an empty response.
inline constexpr std::string_view kRestoredOrigin = "restored";

}  // namespace truss::server
