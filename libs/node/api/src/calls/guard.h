#pragma once

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

/// From now on every method of the table is asked for who calls and what kRpcNeeds says, before it
/// runs. A stream of requests asks for each by itself.
void guard(const Context& context, const MethodTable& methods);

}  // namespace truss::api
