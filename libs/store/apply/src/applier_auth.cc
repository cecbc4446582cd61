#include "truss/apply/applier.h"
#include "truss/auth/errors.h"

/// Operations on users and roles. Source: server/etcdserver/apply/apply_auth.go and apply.go.
namespace truss::apply {
namespace {

/// Requests that do not need the root role: logging in, and reading a user or a role.
/// Execution restricts those reads to the caller's own user and roles.
template <class T>
constexpr bool kForAll =
    std::is_same_v<T, auth::AuthenticateRequest> || std::is_same_v<T, auth::UserGetRequest> ||
    std::is_same_v<T, auth::RoleGetRequest>;

/// Whether any user may make the request. From 3.7 on, this includes the authentication status.
bool for_all(const auth::Request& request, CompatLevel level) {
  return std::visit(
      [level]<class T>(const T&) {
        return kForAll<T> || (std::is_same_v<T, auth::StatusRequest> && level >= CompatLevel::k37);
      },
      request);
}

/// Executes an authentication request on the auth store.
struct Execution {
  auth::AuthStore& store;
  const auth::AuthInfo& by;
  std::uint64_t index;

  Result<AuthResult> operator()(const auth::EnableRequest&) { return done(store.enable()); }
  Result<AuthResult> operator()(const auth::DisableRequest&) {
    store.disable();
    return AuthResult{};
  }
  Result<AuthResult> operator()(const auth::AuthenticateRequest& r) {
    return store.authenticate(r, index).transform(
        [](std::string token) { return AuthResult{.token = std::move(token)}; });
  }
  Result<AuthResult> operator()(const auth::StatusRequest&) {
    return AuthResult{.enabled = store.enabled(), .revision = store.revision()};
  }
  Result<AuthResult> operator()(const auth::UserAddRequest& r) { return done(store.user_add(r)); }
  Result<AuthResult> operator()(const auth::UserDeleteRequest& r) {
    return done(store.user_delete(r));
  }
  Result<AuthResult> operator()(const auth::UserGetRequest& r) {
    const auto admin = store.is_admin_permitted(by);
    if (!admin && r.name != by.user) return Unexpected(admin.error());
    return names(store.user_get(r.name));
  }
  Result<AuthResult> operator()(const auth::UserChangePasswordRequest& r) {
    return done(store.user_change_password(r));
  }
  Result<AuthResult> operator()(const auth::UserGrantRoleRequest& r) {
    return done(store.user_grant_role(r));
  }
  Result<AuthResult> operator()(const auth::UserRevokeRoleRequest& r) {
    return done(store.user_revoke_role(r));
  }
  Result<AuthResult> operator()(const auth::UserListRequest&) { return names(store.user_list()); }
  Result<AuthResult> operator()(const auth::RoleListRequest&) { return names(store.role_list()); }
  Result<AuthResult> operator()(const auth::RoleAddRequest& r) { return done(store.role_add(r)); }
  Result<AuthResult> operator()(const auth::RoleDeleteRequest& r) {
    return done(store.role_delete(r));
  }
  Result<AuthResult> operator()(const auth::RoleGetRequest& r) {
    const auto admin = store.is_admin_permitted(by);
    if (!admin && !store.has_role(by.user, r.name)) return Unexpected(admin.error());
    return store.role_get(r.name).transform([](std::vector<schema::Permission> permissions) {
      return AuthResult{.permissions = std::move(permissions)};
    });
  }
  Result<AuthResult> operator()(const auth::RoleGrantPermissionRequest& r) {
    return done(store.role_grant_permission(r));
  }
  Result<AuthResult> operator()(const auth::RoleRevokePermissionRequest& r) {
    return done(store.role_revoke_permission(r));
  }

 private:
  static Result<AuthResult> done(const Result<>& changed) {
    return changed.transform([] { return AuthResult{}; });
  }
  static Result<AuthResult> names(Result<std::vector<std::string>> names) {
    return std::move(names).transform(
        [](std::vector<std::string> list) { return AuthResult{.names = std::move(list)}; });
  }
};

}  // namespace

Applier::Answer Applier::execute(const auth::AuthInfo& by, const auth::Request& request,
                                 raft::Index index) {
  if (!for_all(request, p_.level)) TRUSS_TRY(p_.auth_store.is_admin_permitted(by));
  // A simple token ends with the index of its entry or, from 3.5 on, of the preceding entry.
  const std::uint64_t in_token = index.value() - (p_.level >= CompatLevel::k35 ? 1 : 0);
  TRUSS_ASSIGN(AuthResult result, std::visit(Execution{p_.auth_store, by, in_token}, request));
  return ApplyResponse{p_.store.current_revision(), std::move(result)};
}

}  // namespace truss::apply
