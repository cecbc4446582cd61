#pragma once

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

/// The user and the role that may do everything.
inline constexpr std::string_view kRoot = "root";

using cluster::CompatLevel;

struct StoreOptions {
  /// 3.4 hashes passwords when they are applied and takes any range for a permission; 3.6 shows
  /// what role root may do; 3.7 judges ranges without a key in another way.
  CompatLevel level = CompatLevel::k36;
  int bcrypt_cost = 10;  ///< of passwords that come in plain; [4, 31]
};

/// For PasswordWorkers::check().
struct PasswordCheck {
  std::string hash{};          ///< empty: there is no such user, or none with a password
  std::uint64_t revision = 0;  ///< if it has moved when the login is applied, check anew
  Error refusal;               ///< what a wrong password is answered
};

/// Users, roles, and who may do what. etcd's `auth.AuthStore`.
///
/// Every question is answered from an immutable picture of all users, which each change replaces:
/// no reader waits for a change, whatever it costs. The errors are those of errors.h.
///
/// Thread: changes (enable() … role_revoke_permission(), recover()) come one at a time, from the
/// thread that applies the log; everything const from any thread.
/// Durability: a change goes into the backend's open batch, with its log entry.
class AuthStore {
 public:
  /// All references outlive it. Call recover() before anything else.
  AuthStore(AuthBackend& backend, TokenProvider& tokens, Logger& logger, StoreOptions options);
  ~AuthStore();
  AuthStore(const AuthStore&) = delete;
  AuthStore& operator=(const AuthStore&) = delete;

  /// Reads everything anew, at the start and when a snapshot has replaced the database. A new
  /// database gets revision 1, as etcd's has. Errors: kCorruption, with nothing changed.
  Result<> recover();

  // --- who asks ------------------------------------------------------------------------------

  /// Whether authentication is on. Cheap.
  bool enabled() const { return enabled_.load(std::memory_order_acquire); }
  /// Counts changes of users and roles. Cheap.
  std::uint64_t revision() const { return revision_.load(std::memory_order_acquire); }
  /// Whose token this is, with the revision that it stands for; nullopt if it is not valid.
  std::optional<AuthInfo> info_from_token(std::string_view token) const;
  /// The user that a client's certificate names. Whether there is such a user shows when it asks
  /// for something.
  AuthInfo info_from_common_name(std::string_view name) const;
  /// TokenProvider::prefix(), for an AuthenticateRequest.
  Result<std::string> token_prefix() const { return tokens_.prefix(); }
  /// What the password of a user who logs in is to be compared with. Errors: auth_not_enabled.
  Result<PasswordCheck> password_check(std::string_view user) const;

  // --- who may do what -----------------------------------------------------------------------
  // All say yes while authentication is off.

  /// Errors, of these three: user_empty if `info` names nobody, old_revision if users or roles have
  /// changed since `info` was found, permission_denied.
  Result<> is_put_permitted(const AuthInfo& info, ByteView key) const;
  Result<> is_range_permitted(const AuthInfo& info, ByteView key, ByteView range_end) const;
  Result<> is_delete_range_permitted(const AuthInfo& info, ByteView key, ByteView range_end) const;
  /// Errors: user_empty, user_not_found, permission_denied. An old revision doesn't matter here.
  Result<> is_admin_permitted(const AuthInfo& info) const;
  bool has_role(std::string_view user, std::string_view role) const;

  // --- what there is -------------------------------------------------------------------------

  /// The roles of a user, ascending. Errors: user_not_found.
  Result<std::vector<std::string>> user_get(std::string_view name) const;
  std::vector<std::string> user_list() const;
  /// Errors: role_not_found.
  Result<std::vector<schema::Permission>> role_get(std::string_view name) const;
  std::vector<std::string> role_list() const;

  // --- changes -------------------------------------------------------------------------------

  /// Errors: root_user_not_exist, root_role_not_exist.
  Result<> enable();
  void disable();
  /// The token of a user whose password was found right. `raft_index`: of the entry that says so.
  /// Errors: auth_not_enabled, auth_failed, those of TokenProvider::assign().
  Result<std::string> authenticate(const AuthenticateRequest& request, std::uint64_t raft_index);

  /// Errors: user_empty, user_already_exist; no_password_user if the password can't be used.
  Result<> user_add(const UserAddRequest& request);
  /// Errors: user_not_found; invalid_auth_management for root while authentication is on.
  Result<> user_delete(const UserDeleteRequest& request);
  /// Errors: user_not_found; no_password_user if the password can't be used.
  Result<> user_change_password(const UserChangePasswordRequest& request);
  /// Errors: user_not_found, role_not_found.
  Result<> user_grant_role(const UserGrantRoleRequest& request);
  /// Errors: user_not_found, role_not_granted; invalid_auth_management for root's role root while
  /// authentication is on.
  Result<> user_revoke_role(const UserRevokeRoleRequest& request);
  /// Errors: role_empty, role_already_exist.
  Result<> role_add(const RoleAddRequest& request);
  /// Errors: role_not_found; invalid_auth_management for root while authentication is on.
  Result<> role_delete(const RoleDeleteRequest& request);
  /// Errors: role_not_found, permission_not_given; from 3.5 on invalid_auth_management for an empty
  /// key or a range upside down.
  Result<> role_grant_permission(const RoleGrantPermissionRequest& request);
  /// Errors: role_not_found, permission_not_granted.
  Result<> role_revoke_permission(const RoleRevokePermissionRequest& request);

 private:
  struct Account;
  struct Picture;

  std::shared_ptr<const Picture> picture() const;
  /// Shows `next` to everybody.
  void show(Picture next);
  /// The same, as a change: with the next revision.
  void commit(Picture next);
  void forget_tokens(const Picture& next);
  void put_user(Picture& next, schema::AuthUser user);
  void put_role(Picture& next, schema::AuthRole role);
  Result<> is_permitted(const AuthInfo& info, ByteView key, ByteView range_end,
                        schema::PermissionType type) const;
  Result<std::string> choose_password(const std::string& plain, const std::string& hashed) const;

  AuthBackend& backend_;
  TokenProvider& tokens_;
  Logger& logger_;
  const StoreOptions options_;
  std::atomic<bool> enabled_{false};
  std::atomic<std::uint64_t> revision_{0};
  mutable std::mutex mutex_;  // guards the pointer, for as long as it is copied
  std::shared_ptr<const Picture> picture_;
};

}  // namespace truss::auth
