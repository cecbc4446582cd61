#pragma once

#include <string>
#include <vector>

namespace truss::member {

/// Whether the arguments start with the subcommand `gateway` or `grpc-proxy`.
bool is_proxy_command(const std::vector<std::string>& words);

/// Runs the proxy subcommand until a stop signal arrives. Returns the exit code.
int run_proxy_command(const std::vector<std::string>& words);

}  // namespace truss::member
