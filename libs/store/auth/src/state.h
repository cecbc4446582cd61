#pragma once

#include <map>
#include <memory>

#include "key_ranges.h"
#include "truss/auth/store.h"

namespace truss::auth {

/// A user and the combined permissions of the user's roles.
struct AuthStore::Account {
  schema::AuthUser user{};
  bool is_root = false;
  KeyRanges readable;
  KeyRanges writable;
};

/// All users and roles at one auth revision. Copies share the account and role objects.
struct AuthStore::State {
  template <class T>
  using ByName = std::map<std::string, std::shared_ptr<const T>, std::less<>>;

  TieOrder ties = TieOrder::kAsGiven;
  bool enabled = false;
  std::uint64_t revision = 0;
  ByName<Account> users{};
  ByName<schema::AuthRole> roles{};

  /// Returns null if the user does not exist.
  const Account* user(std::string_view name) const { return find(users, name); }
  const schema::AuthRole* role(std::string_view name) const { return find(roles, name); }
  /// Returns the keys that the user may read or write, or null if the user has the root role.
  /// Errors: user_empty, old_revision, and permission_denied for an unknown user.
  Result<const KeyRanges*> granted(const AuthInfo& info, schema::PermissionType type) const;
  /// Adds or replaces a user, and computes the user's permissions from the current roles.
  void set_user(schema::AuthUser user);
  /// Adds or replaces a role, and recomputes the permissions of all users who have it.
  void set_role(schema::AuthRole role);

 private:
  template <class T>
  static const T* find(const ByName<T>& all, std::string_view name) {
    const auto it = all.find(name);
    return it == all.end() ? nullptr : it->second.get();
  }
};

/// Whether the sorted list `roles` contains `role`.
bool has(const std::vector<std::string>& roles, std::string_view role);

}  // namespace truss::auth
