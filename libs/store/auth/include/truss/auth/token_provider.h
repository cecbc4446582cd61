#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "truss/auth/auth_info.h"
#include "truss/common/error.h"

namespace truss::auth {

/// Issues tokens to authenticated users, and maps tokens back to users.
/// Thread: any. Source: server/auth/store.go, `TokenProvider`.
class TokenProvider {
 public:
  virtual ~TokenProvider() = default;

  /// Called when authentication is enabled. Tokens can be assigned afterwards. Idempotent.
  virtual void enable() = 0;
  /// Called when authentication is disabled. Discards all stored tokens. Idempotent.
  virtual void disable() = 0;

  /// Generates the value that the member handling a login puts in the raft entry (`simple_token` of
  /// InternalAuthenticateRequest), so that all members assign the same token. Returns an empty
  /// string for JWT, which needs no such agreement.
  virtual Result<std::string> prefix() = 0;

  /// Issues a user's token. Each member calls this method when it applies an Authenticate entry.
  /// `simple_token` is the entry's value from prefix(), and `raft_index` is the entry's index.
  /// Errors: etcd's error if this member cannot sign tokens.
  virtual Result<std::string> assign(std::string_view user, std::uint64_t auth_revision,
                                     std::string_view simple_token, std::uint64_t raft_index) = 0;

  /// Returns the token's user, or nullopt if the token is unknown, expired or incorrectly signed.
  /// Never waits: a simple token is unknown until this member has applied its entry (see
  /// `token_index`).
  virtual std::optional<AuthInfo> info(std::string_view token) = 0;

  /// Discards a user's stored tokens, after the user was deleted or the password was changed.
  virtual void invalidate_user(std::string_view user) = 0;
};

}  // namespace truss::auth
