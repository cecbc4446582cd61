#pragma once

#include <absl/functional/any_invocable.h>

#include "calls/context.h"
#include "calls/method.h"
#include "calls/rpc_needs.h"
#include "truss/auth/auth_info.h"

/// Authentication and authorization of callers. Thread: any; these functions never block.
namespace truss::api {

/// Returns the user of the call's token, or else of its client certificate. The result is empty if
/// the call has neither or authentication is disabled. Errors: invalid_auth_token, which is logged
/// unless is_token_ahead() holds.
Result<auth::AuthInfo> identify(const Context& context, const CallInfo& info);

/// Returns the name that identify() finds, or an empty string. It logs nothing.
std::string user_of(const Context& context, const CallInfo& info);

/// Checks that user `by` meets `need`, as far as that is possible without the request's keys.
/// Errors: user_empty, user_not_found, permission_denied.
Result<> permit(const Context& context, Need need, const auth::AuthInfo& by);

/// Whether the token may belong to a login that this member has not applied yet. The member will
/// have applied it after a read index.
bool is_token_ahead(const Context& context, const CallInfo& info);

/// Calls identify(), after waiting for a read index if the token is ahead of this member. `done`
/// runs inline or on a server thread, and must not block.
void when_identified(const Context& context, const CallInfo& info,
                     absl::AnyInvocable<void(Result<auth::AuthInfo>)> done);

/// Checks, after a read, that users and roles have not changed since the read was authorized.
/// Errors: old_revision.
Result<> still_permitted(const Context& context, const auth::AuthInfo& by);

/// Whether `by` may read every key of the lease. Errors: those of AuthStore::is_range_permitted().
Result<> may_see_lease(const Context& context, const auth::AuthInfo& by, lease::LeaseId lease);
/// Whether `by` may write every key of the lease. Errors: those of AuthStore::is_put_permitted().
Result<> may_renew_lease(const Context& context, const auth::AuthInfo& by, lease::LeaseId lease);
/// Returns the number of keys that may_renew_lease() has to check one by one.
std::size_t keys_to_check_for_renewal(const Context& context, const auth::AuthInfo& by,
                                      lease::LeaseId lease);

}  // namespace truss::api
