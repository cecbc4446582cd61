#include "truss/auth/store.h"

#include "state.h"
#include "truss/auth/errors.h"
#include "truss/schema/records.h"

namespace truss::auth {
namespace {

using schema::BucketId;

constexpr ByteView kOn("\1", 1);

}  // namespace

AuthStore::AuthStore(AuthBackend& backend, TokenProvider& tokens, Logger& logger,
                     StoreOptions options)
    : backend_(backend),
      tokens_(tokens),
      logger_(logger),
      options_(options),
      state_(std::make_unique<State>(
          State{options.level < CompatLevel::k37 ? TieOrder::kAsGiven : TieOrder::kByEnd})) {}

AuthStore::~AuthStore() = default;

Result<> AuthStore::recover() {
  State next{state_->ties};
  TRUSS_TRY(backend_.for_each(BucketId::kAuth, [&](ByteView key, ByteView value) -> Result<> {
    if (key == schema::kAuthEnabledKey) next.enabled = value == kOn;
    if (key == schema::kAuthRevisionKey) {
      TRUSS_ASSIGN(next.revision, schema::decode_u64(value));
    }
    return {};
  }));
  TRUSS_TRY(backend_.for_each(BucketId::kAuthRoles, [&](ByteView, ByteView value) -> Result<> {
    TRUSS_ASSIGN(auto role, schema::decode_auth_role(value));
    next.set_role(std::move(role));
    return {};
  }));
  TRUSS_TRY(backend_.for_each(BucketId::kAuthUsers, [&](ByteView, ByteView value) -> Result<> {
    TRUSS_ASSIGN(auto user, schema::decode_auth_user(value));
    next.set_user(std::move(user));
    return {};
  }));
  next.enabled ? tokens_.enable() : tokens_.disable();
  forget_tokens(next);
  // As in etcd, a new database gets auth revision 1, which commit() stores.
  const auto replace = [&] { std::swap(*state_, next); };
  next.revision == 0 ? commit(replace) : publish(replace);
  return {};
}

/// Invalidates the tokens of users who were deleted or got a new password in `next`. A snapshot can
/// make such changes without this member applying the corresponding entries.
void AuthStore::forget_tokens(const State& next) {
  for (const auto& [name, account] : state_->users) {
    const Account* now = next.user(name);
    if (now == nullptr || now->user.password != account.user.password) {
      tokens_.invalidate_user(name);
    }
  }
}

void AuthStore::publish(absl::FunctionRef<void()> change) {
  const std::scoped_lock lock(mutex_);
  change();
  revision_.store(state_->revision, std::memory_order_release);
  enabled_.store(state_->enabled, std::memory_order_release);
}

void AuthStore::commit(absl::FunctionRef<void()> change) {
  publish([&] {
    change();
    ++state_->revision;
  });
  backend_.put(BucketId::kAuth, schema::kAuthRevisionKey, schema::encode_u64(state_->revision));
}

// --- Identifying the user --------------------------------------------------------------------

/// A simple token has no revision (0), and gets the current one. That revision is read before the
/// token, so that a concurrent change to the user makes the result outdated, and it is rejected.
std::optional<AuthInfo> AuthStore::info_from_token(std::string_view token) const {
  const std::uint64_t now = revision();
  std::optional<AuthInfo> info = tokens_.info(token);
  if (info && info->revision == 0) info->revision = now;
  return info;
}

AuthInfo AuthStore::info_from_common_name(std::string_view name) const {
  return {std::string(name), revision()};
}

Result<PasswordCheck> AuthStore::password_check(std::string_view user) const {
  const std::scoped_lock lock(mutex_);
  if (!state_->enabled) return Unexpected(errors::auth_not_enabled());
  const Account* account = state_->user(user);
  if (account == nullptr) return PasswordCheck{{}, state_->revision, errors::auth_failed()};
  if (account->user.no_password.value_or(false)) {
    return PasswordCheck{{}, state_->revision, errors::no_password_user()};
  }
  return PasswordCheck{account->user.password, state_->revision, errors::auth_failed()};
}

// --- Authorization ---------------------------------------------------------------------------

Result<std::shared_ptr<const Access>> AuthStore::granted(const AuthInfo& info) const {
  if (!enabled()) return nullptr;
  const std::scoped_lock lock(mutex_);
  if (!state_->enabled) return nullptr;
  if (info.revision == 0) return Unexpected(errors::user_empty());
  if (info.revision < state_->revision) return Unexpected(errors::old_revision());
  const Account* account = state_->user(info.user);
  if (account == nullptr) return Unexpected(errors::permission_denied());
  return account->is_root ? nullptr : state_->access(*account);
}

Result<> AuthStore::is_permitted(const AuthInfo& info, ByteView key, ByteView range_end,
                                 schema::PermissionType type) const {
  TRUSS_ASSIGN(const auto access, granted(info));
  if (access == nullptr || access->keys(type).contains(key, range_end)) return {};
  return Unexpected(errors::permission_denied());
}

Result<> AuthStore::are_keys_permitted(const AuthInfo& info, schema::PermissionType type,
                                       FirstKeyFrom first_key_from) const {
  std::optional<std::string> key = first_key_from({});
  if (!key) return {};
  TRUSS_ASSIGN(const auto access, granted(info));
  // Check only the first key of the set in each granted range, and then skip to the end of that
  // range. An empty end means that the range is unbounded.
  while (access != nullptr && key) {
    const std::optional<ByteView> end = access->keys(type).end_of_range(*key);
    if (!end) return Unexpected(errors::permission_denied());
    key = end->empty() ? std::nullopt : first_key_from(*end);
  }
  return {};
}

std::size_t AuthStore::writable_ranges(std::string_view user) const {
  std::unique_lock lock(mutex_);
  const Account* account = state_->user(user);
  if (account == nullptr) return 0;
  const auto access = state_->access(*account);
  lock.unlock();
  return access->keys(schema::PermissionType::kWrite).size();
}

Result<> AuthStore::is_put_permitted(const AuthInfo& info, ByteView key) const {
  return is_permitted(info, key, {}, schema::PermissionType::kWrite);
}

Result<> AuthStore::is_range_permitted(const AuthInfo& info, ByteView key,
                                       ByteView range_end) const {
  return is_permitted(info, key, range_end, schema::PermissionType::kRead);
}

Result<> AuthStore::is_delete_range_permitted(const AuthInfo& info, ByteView key,
                                              ByteView range_end) const {
  return is_permitted(info, key, range_end, schema::PermissionType::kWrite);
}

Result<> AuthStore::is_admin_permitted(const AuthInfo& info) const {
  if (!enabled()) return {};
  const std::scoped_lock lock(mutex_);
  if (!state_->enabled) return {};
  if (info.user.empty()) return Unexpected(errors::user_empty());
  const Account* account = state_->user(info.user);
  if (account == nullptr) return Unexpected(errors::user_not_found());
  if (!account->is_root) return Unexpected(errors::permission_denied());
  return {};
}

bool AuthStore::has_role(std::string_view user, std::string_view role) const {
  const std::scoped_lock lock(mutex_);
  const Account* account = state_->user(user);
  return account != nullptr && has(account->user.roles, role);
}

// --- Queries ---------------------------------------------------------------------------------

Result<std::vector<std::string>> AuthStore::user_get(std::string_view name) const {
  const std::scoped_lock lock(mutex_);
  const Account* account = state_->user(name);
  if (account == nullptr) return Unexpected(errors::user_not_found());
  return account->user.roles;
}

std::vector<std::string> AuthStore::user_list() const {
  const std::scoped_lock lock(mutex_);
  std::vector<std::string> names;
  for (const auto& [name, account] : state_->users) names.push_back(name);
  return names;
}

Result<std::vector<schema::Permission>> AuthStore::role_get(std::string_view name) const {
  const std::scoped_lock lock(mutex_);
  const schema::AuthRole* role = state_->role(name);
  if (role == nullptr) return Unexpected(errors::role_not_found());
  // From 3.6 on, etcd reports that the root role may read and write all keys.
  if (name != kRoot || options_.level < CompatLevel::k36) return role->permissions;
  return std::vector<schema::Permission>{
      {schema::PermissionType::kReadWrite, {}, std::string(1, '\0')}};
}

std::vector<std::string> AuthStore::role_list() const {
  const std::scoped_lock lock(mutex_);
  std::vector<std::string> names;
  for (const auto& [name, role] : state_->roles) names.push_back(name);
  return names;
}

}  // namespace truss::auth
