#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"

namespace truss::proxy {

/// Refuses a target that is the very port that the proxy is to listen on: it would call itself
/// without end. Names are looked up; one that gets no answer passes.
/// Errors: kInvalidArgument, also for an address without port or a name that doesn't exist.
Result<> check_not_self(const std::vector<std::string>& targets, const std::string& listen_address);

}  // namespace truss::proxy
