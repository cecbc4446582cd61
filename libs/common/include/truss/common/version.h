#pragma once

#include <string_view>

namespace truss {

/// Returns the Truss version, for example `0.4.0`.
std::string_view release_version();
/// Returns the commit that this build was made from, for example `1a2b3c4d5e6f`, or `unknown` if
/// the build was made outside a Git repository.
std::string_view release_commit();

}  // namespace truss
