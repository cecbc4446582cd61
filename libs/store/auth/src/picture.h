#pragma once

#include <map>
#include <memory>

#include "key_ranges.h"
#include "truss/auth/store.h"

namespace truss::auth {

/// A user with all that its roles together allow.
struct AuthStore::Account {
  schema::AuthUser user{};
  bool is_root = false;
  KeyRanges readable;
  KeyRanges writable;
};

/// Everything at one revision. Copies share accounts and roles.
struct AuthStore::Picture {
  template <class T>
  using ByName = std::map<std::string, std::shared_ptr<const T>, std::less<>>;

  TieOrder ties = TieOrder::kAsGiven;
  bool enabled = false;
  std::uint64_t revision = 0;
  ByName<Account> users{};
  ByName<schema::AuthRole> roles{};

  /// Null if there is none.
  const Account* user(std::string_view name) const { return find(users, name); }
  const schema::AuthRole* role(std::string_view name) const { return find(roles, name); }
  /// Finds out what the user may do, by the roles as they are now.
  void set_user(schema::AuthUser user);
  /// Users who have the role may do what it says from now on.
  void set_role(schema::AuthRole role);

 private:
  template <class T>
  static const T* find(const ByName<T>& all, std::string_view name) {
    const auto it = all.find(name);
    return it == all.end() ? nullptr : it->second.get();
  }
};

/// Whether a user's roles, which ascend, have this one.
bool has(const std::vector<std::string>& roles, std::string_view role);

}  // namespace truss::auth
