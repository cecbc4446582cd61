#pragma once

#include <string>

#include "truss/common/error.h"

namespace truss::bench {

/// Enables authentication on a server that has no users yet, logs in, and returns the token. The
/// user is not root, so the server must check its permission to read and write all keys.
Result<std::string> enable_auth(const std::string& address);

}  // namespace truss::bench
