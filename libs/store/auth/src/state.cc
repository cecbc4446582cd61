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

const KeyRanges& Access::keys(schema::PermissionType type) const {
  std::call_once(computed_, [this] {
    for (const auto& role : roles_) {
      for (const auto& permission : role->permissions) add(permission, readable_, writable_);
    }
    readable_.merge();
    writable_.merge();
  });
  return type == schema::PermissionType::kRead ? readable_ : writable_;
}

const AuthStore::Account* AuthStore::State::user(std::string_view name) const {
  const auto found = users.find(name);
  return found == users.end() ? nullptr : &found->second;
}

const schema::AuthRole* AuthStore::State::role(std::string_view name) const {
  const auto found = roles.find(name);
  return found == roles.end() ? nullptr : found->second.get();
}

std::vector<std::string> AuthStore::State::users_with(const std::string& role) const {
  std::vector<std::string> names;
  for (auto grant = grants.lower_bound({role, {}}); grant != grants.end() && grant->first == role;
       ++grant)
    names.push_back(grant->second);
  return names;
}

std::shared_ptr<const Access> AuthStore::State::access(const Account& account) const {
  RoleSet& shared = account.role_set->second;
  if (shared.access != nullptr && shared.checked_at == revision) return shared.access;
  Access::Roles current;
  for (const std::string& name : account.user.roles) {
    if (const auto found = roles.find(name); found != roles.end()) current.push_back(found->second);
  }
  if (shared.access == nullptr || shared.access->roles() != current)
    shared.access = std::make_shared<const Access>(std::move(current), ties);
  shared.checked_at = revision;
  return shared.access;
}

void AuthStore::State::set_user(schema::AuthUser user) {
  const RoleSets::iterator role_set = role_sets.try_emplace(user.roles).first;
  ++role_set->second.users;
  remove_user(user.name);
  for (const std::string& role : user.roles) grants.emplace(role, user.name);
  const bool is_root = has(user.roles, kRoot);
  std::string name = user.name;
  users.emplace(std::move(name), Account{std::move(user), is_root, role_set});
}

void AuthStore::State::remove_user(const std::string& name) {
  const auto removed = users.extract(name);
  if (removed.empty()) return;
  const Account& account = removed.mapped();
  for (const std::string& role : account.user.roles) grants.erase({role, name});
  if (--account.role_set->second.users == 0) role_sets.erase(account.role_set);
}

void AuthStore::State::set_role(schema::AuthRole role) {
  auto& stored = roles[role.name];
  stored = std::make_shared<const schema::AuthRole>(std::move(role));
}

}  // namespace truss::auth
