#pragma once

#include "calls/context.h"
#include "calls/finished_call.h"

/// Logs rejected credentials and denied writes with etcd's messages, at a bounded rate. Tokens,
/// passwords and the values of keys are never logged. Thread: any.
namespace truss::api {

void log_invalid_token(const Context& context, const CallInfo& info);

/// Whether the error says that the caller lacks a user, a current token or a permission.
bool is_denial(const Error& error);

/// Logs `call` if it tried to change something and was denied.
void log_if_denied_write(const Context& context, const FinishedCall& call);

}  // namespace truss::api
