#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"

namespace truss::proxy {

/// Rejects a target that is the proxy's own listen address, because the proxy would forward to
/// itself forever. Host names are resolved; a name whose lookup gets no response is accepted.
/// Errors: kInvalidArgument, also for an address without a port or a name that does not exist.
Result<> check_not_self(const std::vector<std::string>& targets, const std::string& listen_address);

}  // namespace truss::proxy
