#include "calls/local_logins.h"

#include <unistd.h>

#include <algorithm>

#include "truss/auth/store.h"
#include "truss/common/bytes.h"
#include "truss/common/check.h"

namespace truss::api {

bool LocalLogins::are_needed(const server::Server& member) {
  if (member.serving_state() == server::ServingState::kServing) return false;
  return std::ranges::any_of(
      member.maintenance().status().serving.faults,
      [](const server::ActiveFault& active) { return active.fault == server::Fault::kDeletedWal; });
}

std::string LocalLogins::issue(const auth::AuthInfo& user) {
  const std::lock_guard lock(mutex_);
  absl::erase_if(users_, [&](const auto& entry) { return entry.second.revision != user.revision; });
  for (const auto& [token, owner] : users_) {
    if (owner.user == user.user) return token;
  }
  std::string secret(16, '\0');
  TRUSS_CHECK(::getentropy(secret.data(), secret.size()) == 0);
  return users_.emplace(to_hex(secret), user).first->first;
}

std::optional<auth::AuthInfo> LocalLogins::find(const server::Server& member,
                                                std::string_view token) const {
  if (!are_needed(member)) return std::nullopt;
  const std::lock_guard lock(mutex_);
  const auto found = users_.find(std::string(token));
  if (found == users_.end() || found->second.revision != member.auth_store().revision())
    return std::nullopt;
  return found->second;
}

}  // namespace truss::api
