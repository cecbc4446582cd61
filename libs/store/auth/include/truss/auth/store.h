#pragma once

#include <absl/functional/function_ref.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "truss/auth/auth_info.h"
#include "truss/auth/backend.h"
#include "truss/auth/requests.h"
#include "truss/auth/token_provider.h"
#include "truss/cluster/release.h"
#include "truss/common/log.h"

namespace truss::auth {

/// The name of the user and of the role that have all permissions.
inline constexpr std::string_view kRoot = "root";

using cluster::CompatLevel;

class Access;

struct StoreOptions {
  /// The etcd version to match. 3.4 hashes passwords when the entry is applied, and accepts any
  /// range in a permission. 3.6 lists the permissions of the root role. 3.7 checks empty key ranges
  /// differently.
  CompatLevel level = CompatLevel::k36;
  int bcrypt_cost = 10;  ///< for passwords that arrive as plaintext; 4 to 31
};

/// The input for PasswordWorkers::check().
struct PasswordCheck {
  std::string hash{};  ///< empty if the user does not exist or has no password
  /// The auth revision; repeat the check if it has changed when the login is applied.
  std::uint64_t revision = 0;
  Error refusal;  ///< the error to return for a wrong password
};

/// Stores users, roles and permissions. Corresponds to etcd's `auth.AuthStore`.
///
/// Queries and changes hold a lock only to look up or replace a user or a role. The errors are
/// defined in errors.h.
///
/// Thread: recover() and the changes, from enable() to role_revoke_permission(), are called only by
/// the thread that applies the raft log. Const methods may be called from any thread.
/// Durability: a change is written to the backend's open batch, together with its log entry.
class AuthStore {
 public:
  /// All references must outlive the store. Call recover() before any other method.
  AuthStore(AuthBackend& backend, TokenProvider& tokens, Logger& logger, StoreOptions options);
  ~AuthStore();
  AuthStore(const AuthStore&) = delete;
  AuthStore& operator=(const AuthStore&) = delete;

  /// Reloads the state from the backend. Call it at startup and after a snapshot has replaced the
  /// database. As in etcd, a new database gets auth revision 1.
  /// Errors: kCorruption, in which case nothing changes.
  Result<> recover();

  // --- Identifying the user ------------------------------------------------------------------

  /// Whether authentication is enabled. Takes no lock.
  bool enabled() const { return enabled_.load(std::memory_order_acquire); }
  /// Returns the auth revision, which counts changes to users and roles. Takes no lock.
  std::uint64_t revision() const { return revision_.load(std::memory_order_acquire); }
  /// Returns the user and auth revision of a token, or nullopt if the token is not valid.
  std::optional<AuthInfo> info_from_token(std::string_view token) const;
  /// Returns the user named by a client certificate. The user's existence is checked later, when a
  /// request is authorized.
  AuthInfo info_from_common_name(std::string_view name) const;
  /// Returns TokenProvider::prefix(), for use in an AuthenticateRequest.
  Result<std::string> token_prefix() const { return tokens_.prefix(); }
  /// Returns the data needed to check a user's password at login. Errors: auth_not_enabled.
  Result<PasswordCheck> password_check(std::string_view user) const;

  // --- Authorization -------------------------------------------------------------------------
  // All permission checks succeed while authentication is disabled.

  /// The next three methods check access to keys.
  /// Errors: user_empty if `info` names no user; old_revision if users or roles have changed since
  /// `info` was obtained; permission_denied.
  Result<> is_put_permitted(const AuthInfo& info, ByteView key) const;
  Result<> is_range_permitted(const AuthInfo& info, ByteView key, ByteView range_end) const;
  Result<> is_delete_range_permitted(const AuthInfo& info, ByteView key, ByteView range_end) const;
  /// Returns the lowest key of a set that is not below `from`, or nullopt if there is none.
  using FirstKeyFrom = absl::FunctionRef<std::optional<std::string>(ByteView from)>;
  /// Checks read or write access to every key of a set, with the errors of a single key. It
  /// examines one key in each granted range. An empty set is always permitted.
  Result<> are_keys_permitted(const AuthInfo& info, schema::PermissionType type,
                              FirstKeyFrom first_key_from) const;
  /// Returns the number of disjoint key ranges that the user's permissions allow writing to.
  std::size_t writable_ranges(std::string_view user) const;
  /// Checks that the user has the root role. An old auth revision is accepted.
  /// Errors: user_empty, user_not_found, permission_denied.
  Result<> is_admin_permitted(const AuthInfo& info) const;
  bool has_role(std::string_view user, std::string_view role) const;

  // --- Queries -------------------------------------------------------------------------------

  /// Returns a user's roles in sorted order. Errors: user_not_found.
  Result<std::vector<std::string>> user_get(std::string_view name) const;
  std::vector<std::string> user_list() const;
  /// Returns a role's permissions. Errors: role_not_found.
  Result<std::vector<schema::Permission>> role_get(std::string_view name) const;
  std::vector<std::string> role_list() const;

  // --- Changes -------------------------------------------------------------------------------

  /// Errors: root_user_not_exist, root_role_not_exist.
  Result<> enable();
  void disable();
  /// Issues a token for a user whose password has been verified. `raft_index` is the index of the
  /// entry that contains the request.
  /// Errors: auth_not_enabled, auth_failed, and any error from TokenProvider::assign().
  Result<std::string> authenticate(const AuthenticateRequest& request,
                                   std::uint64_t raft_index) const;

  /// Errors: user_empty, user_already_exist; no_password_user if the password can't be used.
  Result<> user_add(const UserAddRequest& request);
  /// Errors: user_not_found; invalid_auth_management for root while authentication is on.
  Result<> user_delete(const UserDeleteRequest& request);
  /// Errors: user_not_found; no_password_user if the password can't be used.
  Result<> user_change_password(const UserChangePasswordRequest& request);
  /// Errors: user_not_found, role_not_found.
  Result<> user_grant_role(const UserGrantRoleRequest& request);
  /// Errors: user_not_found, role_not_granted; invalid_auth_management when revoking the root role
  /// from the root user while authentication is enabled.
  Result<> user_revoke_role(const UserRevokeRoleRequest& request);
  /// Errors: role_empty, role_already_exist.
  Result<> role_add(const RoleAddRequest& request);
  /// Errors: role_not_found; invalid_auth_management for root while authentication is on.
  Result<> role_delete(const RoleDeleteRequest& request);
  /// Errors: role_not_found, permission_not_given; at compatibility level 3.5 or higher,
  /// invalid_auth_management for an empty key or an inverted range.
  Result<> role_grant_permission(const RoleGrantPermissionRequest& request);
  /// Errors: role_not_found, permission_not_granted.
  Result<> role_revoke_permission(const RoleRevokePermissionRequest& request);

 private:
  struct Account;
  struct State;

  /// Applies `change` to the state, and makes the result visible to all readers at once.
  void publish(absl::FunctionRef<void()> change);
  /// Like publish(), but it also increments and stores the auth revision.
  void commit(absl::FunctionRef<void()> change);
  void forget_tokens(const State& next);
  void store_user(const schema::AuthUser& user);
  /// These two store the record, and commit it.
  void put_user(schema::AuthUser user);
  void put_role(schema::AuthRole role);
  /// Returns the user's permissions, or null if nothing restricts the user.
  /// Errors: user_empty, old_revision, and permission_denied for an unknown user.
  Result<std::shared_ptr<const Access>> granted(const AuthInfo& info) const;
  Result<> is_permitted(const AuthInfo& info, ByteView key, ByteView range_end,
                        schema::PermissionType type) const;
  Result<std::string> choose_password(const std::string& plain, const std::string& hashed) const;

  AuthBackend& backend_;
  TokenProvider& tokens_;
  Logger& logger_;
  const StoreOptions options_;
  std::atomic<bool> enabled_{false};
  std::atomic<std::uint64_t> revision_{0};
  mutable std::mutex mutex_;  // guards `state_`, which the changing thread reads without it
  std::unique_ptr<State> state_;
};

}  // namespace truss::auth
