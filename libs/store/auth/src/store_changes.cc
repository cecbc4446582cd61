#include <algorithm>
#include <utility>

#include "state.h"
#include "truss/auth/errors.h"
#include "truss/auth/password.h"
#include "truss/common/base64.h"
#include "truss/common/go_sort.h"

/// The changes to users and roles. Every member applies them in log order, and must produce the
/// same records and responses as etcd. Source: server/auth/store.go.
namespace truss::auth {
namespace {

using schema::BucketId;

Unexpected reject(Error error) { return Unexpected(std::move(error)); }

}  // namespace

void AuthStore::store_user(const schema::AuthUser& user) {
  backend_.put(BucketId::kAuthUsers, user.name, schema::encode_auth_user(user));
}

void AuthStore::put_user(schema::AuthUser user) {
  store_user(user);
  commit([&] { state_->set_user(std::move(user)); });
}

void AuthStore::put_role(schema::AuthRole role) {
  backend_.put(BucketId::kAuthRoles, role.name, schema::encode_auth_role(role));
  commit([&] { state_->set_role(std::move(role)); });
}

// --- Enabling, disabling and logging in ------------------------------------------------------

Result<> AuthStore::enable() {
  if (enabled()) return {};
  const Account* root = state_->user(kRoot);
  if (root == nullptr) return reject(errors::root_user_not_exist());
  if (!root->is_root) return reject(errors::root_role_not_exist());
  backend_.put(BucketId::kAuth, schema::kAuthEnabledKey, ByteView("\1", 1));
  tokens_.enable();
  publish([this] { state_->enabled = true; });
  logger_.info("enabled authentication");
  return {};
}

void AuthStore::disable() {
  if (!enabled()) return;
  backend_.put(BucketId::kAuth, schema::kAuthEnabledKey, ByteView("\0", 1));
  commit([this] { state_->enabled = false; });
  tokens_.disable();
  logger_.info("disabled authentication");
}

/// The password was verified before the entry was proposed.
Result<std::string> AuthStore::authenticate(const AuthenticateRequest& request,
                                            std::uint64_t raft_index) const {
  if (!enabled()) return reject(errors::auth_not_enabled());
  std::unique_lock lock(mutex_);
  const Account* account = state_->user(request.name);
  if (account == nullptr || account->user.no_password.value_or(false)) {
    return reject(errors::auth_failed());
  }
  const std::uint64_t revision = state_->revision;
  lock.unlock();
  return tokens_.assign(request.name, revision, request.simple_token, raft_index);
}

// --- Users -----------------------------------------------------------------------------------

/// Returns the hash to store for an entry's password. etcd 3.4 puts the plaintext in the entry, and
/// each member hashes its first 72 bytes. Later releases put the hash in the entry.
Result<std::string> AuthStore::choose_password(const std::string& plain,
                                               const std::string& hashed) const {
  const bool is_etcd34 = options_.level == CompatLevel::k34;
  // If the entry has both a plaintext and a hash, or neither, 3.4 hashes the plaintext. Later
  // levels decode `hashed` whenever it is set, and hash only a non-empty plaintext.
  const bool hash = plain.empty() ? is_etcd34 && hashed.empty() : is_etcd34 || hashed.empty();
  auto chosen = !hash ? base64_decode(hashed)
                      : hash_password(plain.substr(0, is_etcd34 ? kMaxPasswordBytes : plain.npos),
                                      options_.bcrypt_cost);
  if (chosen) return chosen;
  if (!is_etcd34) return reject(errors::no_password_user());
  logger_.warn(
      "failed to hash or decode a password; the user cannot log in with a password on this member",
      {{"error", chosen.error().message}});
  return std::string();
}

Result<> AuthStore::user_add(const UserAddRequest& request) {
  if (request.name.empty()) return reject(errors::user_empty());
  TRUSS_TRY(check_name(request.name));
  if (state_->user(request.name) != nullptr) return reject(errors::user_already_exist());
  schema::AuthUser user{.name = request.name, .no_password = request.no_password};
  if (!request.no_password) {
    TRUSS_ASSIGN(user.password, choose_password(request.password, request.hashed_password));
  }
  put_user(std::move(user));
  logger_.info("added a user", {{"user-name", request.name}});
  return {};
}

Result<> AuthStore::user_delete(const UserDeleteRequest& request) {
  if (enabled() && request.name == kRoot) return reject(errors::invalid_auth_management());
  if (state_->user(request.name) == nullptr) return reject(errors::user_not_found());
  backend_.remove(BucketId::kAuthUsers, request.name);
  commit([&] { state_->remove_user(request.name); });
  tokens_.invalidate_user(request.name);
  logger_.info("deleted a user", {{"user-name", request.name}});
  return {};
}

Result<> AuthStore::user_change_password(const UserChangePasswordRequest& request) {
  const Account* account = state_->user(request.name);
  if (account == nullptr) return reject(errors::user_not_found());
  schema::AuthUser user = account->user;
  user.password.clear();
  if (!user.no_password.value_or(false) || options_.level == CompatLevel::k34) {
    TRUSS_ASSIGN(user.password, choose_password(request.password, request.hashed_password));
  }
  put_user(std::move(user));
  tokens_.invalidate_user(request.name);
  logger_.info("changed a password of a user", {{"user-name", request.name}});
  return {};
}

Result<> AuthStore::user_grant_role(const UserGrantRoleRequest& request) {
  const Account* account = state_->user(request.user);
  if (account == nullptr) return reject(errors::user_not_found());
  if (request.role != kRoot && state_->role(request.role) == nullptr) {
    return reject(errors::role_not_found());
  }
  schema::AuthUser user = account->user;
  if (has(user.roles, request.role)) return {};
  user.roles.insert(std::lower_bound(user.roles.begin(), user.roles.end(), request.role),
                    request.role);
  put_user(std::move(user));
  logger_.info("granted a role to a user",
               {{"user-name", request.user}, {"added-role-name", request.role}});
  return {};
}

Result<> AuthStore::user_revoke_role(const UserRevokeRoleRequest& request) {
  if (enabled() && request.user == kRoot && request.role == kRoot) {
    return reject(errors::invalid_auth_management());
  }
  const Account* account = state_->user(request.user);
  if (account == nullptr) return reject(errors::user_not_found());
  schema::AuthUser user = account->user;
  if (std::erase(user.roles, request.role) == 0) return reject(errors::role_not_granted());
  put_user(std::move(user));
  logger_.info("revoked a role from a user",
               {{"user-name", request.user}, {"revoked-role-name", request.role}});
  return {};
}

// --- Roles -----------------------------------------------------------------------------------

Result<> AuthStore::role_add(const RoleAddRequest& request) {
  if (request.name.empty()) return reject(errors::role_empty());
  TRUSS_TRY(check_name(request.name));
  if (state_->role(request.name) != nullptr) return reject(errors::role_already_exist());
  put_role({request.name, {}});
  logger_.info("created a role", {{"role-name", request.name}});
  return {};
}

Result<> AuthStore::role_delete(const RoleDeleteRequest& request) {
  if (enabled() && request.name == kRoot) return reject(errors::invalid_auth_management());
  if (state_->role(request.name) == nullptr) return reject(errors::role_not_found());
  backend_.remove(BucketId::kAuthRoles, request.name);
  std::vector<schema::AuthUser> users;
  for (const std::string& name : state_->users_with(request.name)) {
    schema::AuthUser& user = users.emplace_back(state_->user(name)->user);
    std::erase(user.roles, request.name);
    store_user(user);
  }
  commit([&] {
    state_->roles.erase(request.name);
    for (schema::AuthUser& user : users) state_->set_user(std::move(user));
  });
  logger_.info("deleted a role", {{"role-name", request.name}});
  return {};
}

/// If a role has several permissions with the same key, only the first one can be replaced. Their
/// order therefore affects the role's access, and must be the same on all members.
Result<> AuthStore::role_grant_permission(const RoleGrantPermissionRequest& request) {
  if (!request.permission) return reject(errors::permission_not_given());
  const schema::Permission& given = *request.permission;
  if (options_.level > CompatLevel::k34 && !is_valid_range(given)) {
    return reject(errors::invalid_auth_management());
  }
  const schema::AuthRole* found = state_->role(request.role);
  if (found == nullptr) return reject(errors::role_not_found());
  schema::AuthRole role = *found;
  auto& all = role.permissions;
  const auto by_key = [](const auto& a, const auto& b) { return a.key < b.key; };
  const auto first = std::lower_bound(all.begin(), all.end(), given, by_key);
  if (first != all.end() && first->key == given.key && first->range_end == given.range_end) {
    first->type = given.type;
  } else {
    all.push_back(given);
    // Go's sort is not stable, so go_sort() reproduces that of the etcd release's Go version.
    go_sort(all, by_key,
            options_.level == CompatLevel::k34 ? GoRelease::k119 : GoRelease::kCurrent);
  }
  put_role(std::move(role));
  logger_.info("granted/updated a permission to a user", {{"user-name", request.role}});
  return {};
}

Result<> AuthStore::role_revoke_permission(const RoleRevokePermissionRequest& request) {
  const schema::AuthRole* found = state_->role(request.role);
  if (found == nullptr) return reject(errors::role_not_found());
  schema::AuthRole role = *found;
  const auto revoked = std::erase_if(role.permissions, [&](const schema::Permission& p) {
    return p.key == request.key && p.range_end == request.range_end;
  });
  if (revoked == 0) return reject(errors::permission_not_granted());
  put_role(std::move(role));
  logger_.info("revoked a permission on range", {{"role-name", request.role}});
  return {};
}

}  // namespace truss::auth
