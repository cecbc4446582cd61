#include "truss/auth/store.h"

#include "picture.h"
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
      picture_(std::make_shared<const Picture>(
          Picture{options.level < CompatLevel::k37 ? TieOrder::kAsGiven : TieOrder::kByEnd})) {}

AuthStore::~AuthStore() = default;

Result<> AuthStore::recover() {
  Picture next{picture_->ties};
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
  next.revision == 0 ? commit(std::move(next)) : show(std::move(next));
  return {};
}

/// A snapshot may bring a new password, or take a user away, without an entry that says so.
void AuthStore::forget_tokens(const Picture& next) {
  for (const auto& [name, account] : picture_->users) {
    const Account* now = next.user(name);
    if (now == nullptr || now->user.password != account->user.password) {
      tokens_.invalidate_user(name);
    }
  }
}

std::shared_ptr<const AuthStore::Picture> AuthStore::picture() const {
  const std::lock_guard lock(mutex_);
  return picture_;
}

void AuthStore::show(Picture next) {
  const bool enabled = next.enabled;
  const std::uint64_t revision = next.revision;
  auto shared = std::make_shared<const Picture>(std::move(next));
  {
    const std::lock_guard lock(mutex_);
    picture_.swap(shared);
  }
  revision_.store(revision, std::memory_order_release);
  enabled_.store(enabled, std::memory_order_release);
}

void AuthStore::commit(Picture next) {
  ++next.revision;
  backend_.put(BucketId::kAuth, schema::kAuthRevisionKey, schema::encode_u64(next.revision));
  show(std::move(next));
}

// --- Who asks --------------------------------------------------------------------------------

/// The revision is read first: a user changed meanwhile is then one of before the change.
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
  const auto all = picture();
  if (!all->enabled) return Unexpected(errors::auth_not_enabled());
  const Account* account = all->user(user);
  if (account == nullptr) return PasswordCheck{{}, all->revision, errors::auth_failed()};
  if (account->user.no_password.value_or(false)) {
    return PasswordCheck{{}, all->revision, errors::no_password_user()};
  }
  return PasswordCheck{account->user.password, all->revision, errors::auth_failed()};
}

// --- Who may do what -------------------------------------------------------------------------

Result<> AuthStore::is_permitted(const AuthInfo& info, ByteView key, ByteView range_end,
                                 schema::PermissionType type) const {
  if (!enabled()) return {};
  const auto all = picture();
  if (!all->enabled) return {};
  if (info.revision == 0) return Unexpected(errors::user_empty());
  if (info.revision < all->revision) return Unexpected(errors::old_revision());
  const Account* account = all->user(info.user);
  if (account == nullptr) return Unexpected(errors::permission_denied());
  if (account->is_root) return {};
  const bool reads = type == schema::PermissionType::kRead;
  const KeyRanges& ranges = reads ? account->readable : account->writable;
  if (ranges.contains(key, range_end)) return {};
  return Unexpected(errors::permission_denied());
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
  const auto all = picture();
  if (!all->enabled) return {};
  if (info.user.empty()) return Unexpected(errors::user_empty());
  const Account* account = all->user(info.user);
  if (account == nullptr) return Unexpected(errors::user_not_found());
  if (!account->is_root) return Unexpected(errors::permission_denied());
  return {};
}

bool AuthStore::has_role(std::string_view user, std::string_view role) const {
  const auto all = picture();
  const Account* account = all->user(user);
  return account != nullptr && has(account->user.roles, role);
}

// --- What there is ---------------------------------------------------------------------------

Result<std::vector<std::string>> AuthStore::user_get(std::string_view name) const {
  const auto all = picture();
  const Account* account = all->user(name);
  if (account == nullptr) return Unexpected(errors::user_not_found());
  return account->user.roles;
}

std::vector<std::string> AuthStore::user_list() const {
  const auto all = picture();
  std::vector<std::string> names;
  for (const auto& [name, account] : all->users) names.push_back(name);
  return names;
}

Result<std::vector<schema::Permission>> AuthStore::role_get(std::string_view name) const {
  const auto all = picture();
  const schema::AuthRole* role = all->role(name);
  if (role == nullptr) return Unexpected(errors::role_not_found());
  if (name != kRoot || options_.level < CompatLevel::k36) return role->permissions;
  return std::vector<schema::Permission>{
      {schema::PermissionType::kReadWrite, {}, std::string(1, '\0')}};
}

std::vector<std::string> AuthStore::role_list() const {
  const auto all = picture();
  std::vector<std::string> names;
  for (const auto& [name, role] : all->roles) names.push_back(name);
  return names;
}

}  // namespace truss::auth
