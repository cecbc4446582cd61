#include "state.h"

#include <algorithm>

namespace truss::auth {
namespace {

void add(const schema::Permission& permission, KeyRanges& readable, KeyRanges& writable) {
  using schema::PermissionType;
  const bool both = permission.type == PermissionType::kReadWrite;
  if (both || permission.type == PermissionType::kRead) readable.add(permission);
  if (both || permission.type == PermissionType::kWrite) writable.add(permission);
}

}  // namespace

bool has(const std::vector<std::string>& roles, std::string_view role) {
  return std::binary_search(roles.begin(), roles.end(), role, std::less<>());
}

void AuthStore::State::set_user(schema::AuthUser user) {
  Account account{std::move(user), false, KeyRanges(ties), KeyRanges(ties)};
  account.is_root = has(account.user.roles, kRoot);
  for (const std::string& name : account.user.roles) {
    const schema::AuthRole* held = role(name);
    if (held == nullptr) continue;
    for (const auto& permission : held->permissions) {
      add(permission, account.readable, account.writable);
    }
  }
  account.readable.merge();
  account.writable.merge();
  std::string name = account.user.name;
  users[std::move(name)] = std::make_shared<const Account>(std::move(account));
}

void AuthStore::State::set_role(schema::AuthRole role) {
  const std::string name = role.name;
  roles[name] = std::make_shared<const schema::AuthRole>(std::move(role));
  for (auto& [user, account] : users) {
    if (has(account->user.roles, name)) set_user(account->user);
  }
}

}  // namespace truss::auth
