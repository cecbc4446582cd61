#pragma once

#include <absl/functional/any_invocable.h>

#include "calls/context.h"
#include "calls/method.h"
#include "calls/rpc_needs.h"
#include "truss/auth/auth_info.h"

/// Who calls, and whether he may. Thread: any; waits for nothing.
namespace truss::api {

/// The user of the call's token, else of its certificate; nobody, if it has neither or
/// authentication is off. Errors: invalid_auth_token.
Result<auth::AuthInfo> identify(const Context& context, const CallInfo& info);

/// Whether `by` has what is needed, as far as that can be said without the request's keys.
/// Errors: user_empty, user_not_found, permission_denied.
Result<> permit(const Context& context, Need need, const auth::AuthInfo& by);

/// Whether the token may belong to a login that this member hasn't applied yet: after a read index
/// it has.
bool is_token_ahead(const Context& context, const CallInfo& info);

/// identify(), after a read index where the token is ahead of this member. `done` runs inside the
/// call or on a thread of the server; it must not block.
void when_identified(const Context& context, const CallInfo& info,
                     absl::AnyInvocable<void(Result<auth::AuthInfo>)> done);

/// The second look, after reading: users and roles must be those that permitted it.
/// Errors: old_revision.
Result<> still_permitted(const Context& context, const auth::AuthInfo& by);

/// Whether `by` may read every key of the lease. Errors: those of AuthStore::is_range_permitted().
Result<> may_see_lease(const Context& context, const auth::AuthInfo& by, lease::LeaseId lease);
/// ... may write every one of them. Errors: those of AuthStore::is_put_permitted().
Result<> may_renew_lease(const Context& context, const auth::AuthInfo& by, lease::LeaseId lease);

}  // namespace truss::api
