#include "calls/guard.h"

#include <utility>

#include "admission/request_cost.h"
#include "calls/permit.h"
#include "truss/auth/errors.h"

namespace truss::api {
namespace {

Need need_of(const Context& context, const RpcNeeds& needs) {
  return context.level() == server::CompatLevel::k34 ? needs.until_35 : needs.need;
}

/// Whether the call needs no check. With authentication disabled, tokens are ignored.
bool is_open(const Context& context, Need need) {
  return need == Need::kNothing || !context.server.auth_store().enabled();
}

/// Converts an error to the form in which etcd before 3.6 returns it from some RPCs, such as `auth:
/// permission denied` with code Unknown.
Error plain(const Error& refusal) {
  if (refusal == auth::errors::user_not_found()) return {Code::kUnknown, "auth: user not found"};
  const std::size_t colon = refusal.message.find(':');
  return {Code::kUnknown, "auth" + refusal.message.substr(colon)};
}

/// Returns the CallInfo for the service, with the caller's identity and the authorization result.
CallInfo known_caller(const Context& context, const RpcNeeds& needs, const CallInfo& info,
                      Result<auth::AuthInfo> by) {
  CallInfo out;
  out.token = info.token;
  out.common_name = info.common_name;
  out.verified_user = info.verified_user;
  out.require_leader = info.require_leader;
  out.from_gateway = info.from_gateway;
  out.requester = info.requester;
  out.caller = info.caller;
  out.cost = info.cost;
  out.method = info.method;
  out.audit = info.audit;
  const Result<> status =
      by ? permit(context, need_of(context, needs), *by) : Result<>(Unexpected(by.error()));
  if (by) out.by = *std::move(by);
  if (out.cost != nullptr) out.cost->user = info.recorded_user.value_or(out.by.user);
  if (info.requester.client != 0) charge_to_client(context, out);
  if (status) return out;
  const bool is_plain = needs.plain_until_36 && context.level() < server::CompatLevel::k36;
  out.refusal = is_plain ? plain(status.error()) : status.error();
  return out;
}

/// Calls the method, unless the caller was rejected. A method with `service_tells` runs even then:
/// like etcd, it validates the request first, and then reports the rejection itself.
void run(const CallInfo& known, const RpcNeeds& needs, const UnaryMethod& method,
         SharedBytes request, Done done) {
  if (known.refusal.code != Code::kOk && !needs.service_tells) {
    return done(Unexpected(known.refusal));
  }
  method(known, std::move(request), std::move(done));
}

/// Wraps a unary method. If the token is unknown but may belong to a login that this member has not
/// applied yet, the call waits for a read index and identifies the caller again.
UnaryMethod guarded(const Context& context, const RpcNeeds& needs, UnaryMethod method) {
  return [&context, &needs, method = std::move(method)](const CallInfo& info, SharedBytes request,
                                                        Done done) {
    if (is_open(context, need_of(context, needs)))
      return method(info, std::move(request), std::move(done));
    auto by = identify(context, info);
    if (by || !is_token_ahead(context, info)) {
      return run(known_caller(context, needs, info, std::move(by)), needs, method,
                 std::move(request), std::move(done));
    }
    when_identified(context, info,
                    [&context, &needs, &method, info, request = std::move(request),
                     done = std::move(done)](Result<auth::AuthInfo> found) mutable {
                      run(known_caller(context, needs, info, std::move(found)), needs, method,
                          std::move(request), std::move(done));
                    });
  };
}

StreamMethod guarded(const Context& context, const RpcNeeds& needs, StreamMethod method) {
  return [&context, &needs, method = std::move(method)](
             const CallInfo& info,
             std::shared_ptr<StreamPort> port) -> std::shared_ptr<net::StreamHandler> {
    if (is_open(context, need_of(context, needs))) return method(info, std::move(port));
    const CallInfo known = known_caller(context, needs, info, identify(context, info));
    if (known.refusal.code == Code::kOk) return method(known, std::move(port));
    port->finish(known.refusal);
    return nullptr;
  };
}

}  // namespace

void guard(const Context& context, const MethodTable& methods) {
  for (const auto& [path, method] : methods.all()) {
    if (method->unary) {
      method->unary = guarded(context, *method->needs, std::move(method->unary));
    } else if (!method->client_streaming) {
      method->stream = guarded(context, *method->needs, std::move(method->stream));
    }
  }
}

}  // namespace truss::api
