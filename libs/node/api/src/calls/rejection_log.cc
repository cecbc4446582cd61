#include "calls/rejection_log.h"

#include "calls/slow_calls.h"
#include "truss/auth/errors.h"

namespace truss::api {
namespace {

constexpr std::size_t kMaxLoggedRequest = 1024;

}  // namespace

void log_invalid_token(const Context& context, const CallInfo& info) {
  const auto suppressed = context.observed.invalid_token_lines.admit(context.clock.now());
  if (!suppressed) return;
  context.logger.warn("invalid auth token",
                      {{"method", info.method != nullptr ? info.method->path() : std::string()},
                       {"remote", info.caller.address},
                       {"certificate", info.caller.certificate.substr(0, kMaxLoggedName)},
                       {"user-agent", info.caller.user_agent.substr(0, kMaxLoggedName)},
                       {"suppressed", *suppressed}});
}

bool is_denial(const Error& error) {
  return error == auth::errors::permission_denied() || error == auth::errors::user_empty() ||
         error == auth::errors::old_revision();
}

void log_if_denied_write(const Context& context, const FinishedCall& call) {
  const bool writes = call.kind == RequestKind::kWrite || call.method.profile.is_mutating;
  if (call.error == nullptr || !writes || !is_denial(*call.error)) return;
  const auto suppressed = context.observed.denied_write_lines.admit(context.clock.now());
  if (!suppressed) return;
  context.logger.warn(
      "failed to apply request",
      {{"method", call.method.path()},
       {"request", request_content(call.method, call.request).substr(0, kMaxLoggedRequest)},
       {"error", call.error->message},
       {"user", call.user.substr(0, kMaxLoggedName)},
       {"remote", call.caller.address},
       {"certificate", call.caller.certificate.substr(0, kMaxLoggedName)},
       {"user-agent", call.caller.user_agent.substr(0, kMaxLoggedName)},
       {"suppressed", *suppressed}});
}

}  // namespace truss::api
