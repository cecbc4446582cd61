#pragma once

#include <string>
#include <vector>

namespace truss::client {

/// Splits comma-separated lists, and drops their empty items and the spaces around each item. A
/// comma in a socket's path or in a URL's password separates nothing. Each list yields at least one
/// endpoint, which may be invalid.
std::vector<std::string> split_endpoints(const std::vector<std::string>& lists);

}  // namespace truss::client
