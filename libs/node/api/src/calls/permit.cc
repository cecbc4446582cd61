#include "calls/permit.h"

#include "calls/rejection_log.h"
#include "truss/auth/errors.h"
#include "truss/auth/store.h"
#include "truss/common/parse_number.h"
#include "truss/mvcc/lease_attachment.h"

namespace truss::api {
namespace {

/// Returns the raft index at the end of a simple token, or 0 if the token has another format.
std::uint64_t index_of(std::string_view token) {
  const std::size_t dot = token.find('.');
  return dot == token.npos ? 0 : parse_number<std::uint64_t>(token.substr(dot + 1)).value_or(0);
}

Result<auth::AuthInfo> look_up_caller(const Context& context, const CallInfo& info) {
  const auth::AuthStore& users = context.server.auth_store();
  if (!users.enabled()) return auth::AuthInfo{};
  if (info.verified_user) return auth::AuthInfo{*info.verified_user, users.revision()};
  if (info.token) {
    auto found = users.info_from_token(*info.token);
    if (!found) found = context.local_logins.find(context.server, *info.token);
    if (!found) return Unexpected(auth::errors::invalid_auth_token());
    return *std::move(found);
  }
  if (!info.common_name || !context.options.common_names) return auth::AuthInfo{};
  return users.info_from_common_name(*info.common_name);
}

}  // namespace

Result<auth::AuthInfo> identify(const Context& context, const CallInfo& info) {
  auto by = look_up_caller(context, info);
  if (!by && !is_token_ahead(context, info)) log_invalid_token(context, info);
  return by;
}

std::string user_of(const Context& context, const CallInfo& info) {
  auto by = look_up_caller(context, info);
  return by ? std::move(by->user) : std::string();
}

Result<> permit(const Context& context, Need need, const auth::AuthInfo& by) {
  const auth::AuthStore& users = context.server.auth_store();
  if (need < Need::kUser || !users.enabled()) return {};
  if (need == Need::kRoot) return users.is_admin_permitted(by);
  // `by.revision` is the auth store revision of the identity, or 0 if the call has no user.
  if (by.revision == 0) return Unexpected(auth::errors::user_empty());
  return {};
}

bool is_token_ahead(const Context& context, const CallInfo& info) {
  const std::uint64_t index = info.token ? index_of(*info.token) : 0;
  if (index == 0 || !context.server.auth_store().enabled()) return false;
  // The login is the raft entry at that index or the next one. It may have been applied since the
  // caller's identify() failed, so the token is looked up again.
  return index >= context.server.maintenance().status().applied.value() ||
         look_up_caller(context, info).has_value();
}

void when_identified(const Context& context, const CallInfo& info,
                     absl::AnyInvocable<void(Result<auth::AuthInfo>)> done) {
  if (auto by = look_up_caller(context, info)) return done(std::move(by));
  if (!is_token_ahead(context, info)) return done(identify(context, info));
  context.server.kv().linearizable_read_notify(
      [&context, info, done = std::move(done)](Result<> ready) mutable {
        if (!ready) return done(Unexpected(std::move(ready).error()));
        auto by = look_up_caller(context, info);
        if (!by) log_invalid_token(context, info);
        done(std::move(by));
      });
}

Result<> still_permitted(const Context& context, const auth::AuthInfo& by) {
  if (by.revision == 0 || by.revision == context.server.auth_store().revision()) return {};
  return Unexpected(auth::errors::old_revision());
}

namespace {

/// Permits a user with the root role, and any user who has this access to every key of the lease.
Result<> check_lease_keys(const Context& context, const auth::AuthInfo& by, lease::LeaseId lease,
                          schema::PermissionType access) {
  const auth::AuthStore& users = context.server.auth_store();
  if (!users.enabled()) return {};
  if (by.revision == 0) return Unexpected(auth::errors::user_empty());
  if (users.is_admin_permitted(by)) return {};
  return mvcc::with_lease_keys(context.server.store(), [&] {
    return users.are_keys_permitted(by, access, [&](ByteView from) {
      return context.server.lessor().first_key_from(lease, from);
    });
  });
}

}  // namespace

Result<> may_see_lease(const Context& context, const auth::AuthInfo& by, lease::LeaseId lease) {
  return check_lease_keys(context, by, lease, schema::PermissionType::kRead);
}

Result<> may_renew_lease(const Context& context, const auth::AuthInfo& by, lease::LeaseId lease) {
  return check_lease_keys(context, by, lease, schema::PermissionType::kWrite);
}

/// Estimates the work of may_renew_lease(). No key needs a check of its own if the user may write
/// the whole range that the lease's keys span, which is the permission that deleting it needs.
std::size_t keys_to_check_for_renewal(const Context& context, const auth::AuthInfo& by,
                                      lease::LeaseId lease) {
  const auth::AuthStore& users = context.server.auth_store();
  if (users.is_admin_permitted(by)) return 0;
  const auto span = context.server.lessor().key_span(lease);
  if (!span || users.is_delete_range_permitted(by, span->key, span->range_end)) return 0;
  return std::min(context.server.lessor().key_count(lease), users.writable_ranges(by.user));
}

}  // namespace truss::api
