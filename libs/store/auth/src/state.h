#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include "key_ranges.h"
#include "truss/auth/store.h"

namespace truss::auth {

/// The combined permissions of some roles. They are computed when they are first needed, so a
/// change of a role costs nothing for each of its users. Thread: any.
class Access {
 public:
  using Roles = std::vector<std::shared_ptr<const schema::AuthRole>>;

  Access(Roles roles, TieOrder ties) : roles_(std::move(roles)), readable_(ties), writable_(ties) {}

  const Roles& roles() const { return roles_; }
  const KeyRanges& keys(schema::PermissionType type) const;

 private:
  const Roles roles_;
  mutable std::once_flag computed_;
  mutable KeyRanges readable_;
  mutable KeyRanges writable_;
};

/// What the users with the same roles share.
struct RoleSet {
  std::size_t users = 0;
  std::shared_ptr<const Access> access{};
  std::uint64_t checked_at = 0;  ///< the auth revision at which `access` was last current
};
using RoleSets = std::map<std::vector<std::string>, RoleSet>;

struct AuthStore::Account {
  schema::AuthUser user{};
  bool is_root = false;
  RoleSets::iterator role_set{};
};

/// All users and roles.
struct AuthStore::State {
  template <class T>
  using ByName = std::map<std::string, T, std::less<>>;

  TieOrder ties = TieOrder::kAsGiven;
  bool enabled = false;
  std::uint64_t revision = 0;
  ByName<Account> users{};
  ByName<std::shared_ptr<const schema::AuthRole>> roles{};
  std::set<std::pair<std::string, std::string>> grants{};  ///< of a role to a user
  RoleSets role_sets{};

  /// Returns null if the user does not exist.
  const Account* user(std::string_view name) const;
  const schema::AuthRole* role(std::string_view name) const;
  std::vector<std::string> users_with(const std::string& role) const;
  /// Returns the permissions of the user's roles. It changes the account's RoleSet.
  std::shared_ptr<const Access> access(const Account& account) const;

  /// Adds or replaces a user.
  void set_user(schema::AuthUser user);
  void remove_user(const std::string& name);
  /// Adds or replaces a role.
  void set_role(schema::AuthRole role);
};

/// Whether the sorted list `roles` contains `role`.
bool has(const std::vector<std::string>& roles, std::string_view role);

}  // namespace truss::auth
