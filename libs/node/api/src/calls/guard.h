#pragma once

#include "calls/context.h"
#include "calls/method.h"

namespace truss::api {

/// Wraps every method in the table so that it first identifies the caller and checks the
/// requirement in kRpcNeeds. Client-streaming methods are not wrapped: they check each request
/// themselves.
void guard(const Context& context, const MethodTable& methods);

}  // namespace truss::api
