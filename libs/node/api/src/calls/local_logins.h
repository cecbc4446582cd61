#pragma once

#include <absl/container/flat_hash_map.h>

#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "truss/auth/auth_info.h"
#include "truss/server/server.h"

namespace truss::api {

/// The logins of a member whose WAL has been deleted. An operator must be able to save its data,
/// but its cluster may never commit a login again.
///
/// Such a member receives no more writes, so it may accept an outdated password. That password must
/// open only the data that it opened before. The tokens are therefore never JWTs, which the other
/// members would accept. Each user has at most one token. Thread: any.
class LocalLogins {
 public:
  /// Whether `member` handles logins here, and not through raft.
  static bool are_needed(const server::Server& member);

  /// Returns the token of a user whose password was checked at `user.revision` of the auth store.
  std::string issue(const auth::AuthInfo& user);
  /// Returns the token's user, unless `member` has a WAL again or its users have changed.
  std::optional<auth::AuthInfo> find(const server::Server& member, std::string_view token) const;

 private:
  mutable std::mutex mutex_;
  absl::flat_hash_map<std::string, auth::AuthInfo> users_;  ///< by token
};

}  // namespace truss::api
