#include "admission.h"

#include <string>

#include "truss/auth/errors.h"
#include "truss/auth/password.h"
#include "truss/common/base64.h"

namespace truss::ui {
namespace {

constexpr std::string_view kBasic = "Basic ";
constexpr ByteView kFirstKey{"\0", 1};
constexpr ByteView kNoEnd{"\0", 1};

/// Returns a well-formed bcrypt hash that belongs to no user. Checking it makes the login of an
/// unknown user take as long as that of a known one.
std::string decoy_hash(int cost) {
  constexpr std::size_t kSaltAndDigest = 53;
  return (cost < 10 ? "$2a$0" : "$2a$") + std::to_string(cost) + "$" +
         std::string(kSaltAndDigest, '.');
}

/// Admits a user who may read every key.
Admission by_permission(const auth::AuthStore& users, const auth::AuthInfo& who) {
  const auto may = users.is_range_permitted(who, kFirstKey, kNoEnd);
  if (may) return {200, who.user};
  return {may.error() == auth::errors::permission_denied() ? 403 : 401, who.user,
          may.error().message};
}

Admission by_password(const auth::AuthStore& users, std::string_view encoded, int cost) {
  const auto pair = base64_decode(encoded);
  const auto colon = pair ? pair->find(':') : std::string::npos;
  if (!pair || colon == std::string::npos)
    return {401, {}, "malformed Basic credentials in the Authorization header"};
  const std::string user = pair->substr(0, colon);
  const auto check = users.password_check(user);
  if (!check) return {401, user, check.error().message};
  const bool known = !check->hash.empty();
  const bool right =
      auth::password_matches(known ? check->hash : decoy_hash(cost), pair->substr(colon + 1));
  if (!known || !right) return {401, user, check->refusal.message};
  return by_permission(users, {user, check->revision});
}

}  // namespace

Admission admission(const auth::AuthStore& users, std::string_view authorization, int bcrypt_cost) {
  if (!users.enabled()) return {};
  if (authorization.empty()) return {401};  // a browser's first request has no credentials
  if (authorization.starts_with(kBasic))
    return by_password(users, authorization.substr(kBasic.size()), bcrypt_cost);
  const auto who = users.info_from_token(authorization);
  return who ? by_permission(users, *who) : Admission{401, {}, "invalid auth token"};
}

Result<> admit_call(const auth::AuthStore& users, std::string_view token,
                    std::optional<std::string_view> certificate_user) {
  if (!users.enabled()) return {};
  if (token.empty() && !certificate_user) return Unexpected(auth::errors::user_empty());
  const std::optional<auth::AuthInfo> who =
      token.empty() ? users.info_from_common_name(*certificate_user) : users.info_from_token(token);
  if (!who) return Unexpected(auth::errors::invalid_auth_token());
  return users.is_range_permitted(*who, kFirstKey, kNoEnd);
}

}  // namespace truss::ui
