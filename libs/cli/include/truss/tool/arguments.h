#pragma once

#include <span>
#include <string>
#include <vector>

namespace truss::tool {

/// Returns a copy of the arguments after the program's name, and overwrites the secrets in `argv`
/// with asterisks, so that `ps`, /debug/vars and /debug/pprof/cmdline do not show them. Secrets are
/// passwords, discovery tokens and the credentials in URLs. Every program calls this first.
std::vector<std::string> take_arguments(std::span<char*> argv);

}  // namespace truss::tool
