#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "truss/auth/auth_info.h"
#include "truss/common/error.h"

namespace truss::auth {

/// Makes tokens for users who have proved their password, and tells whose a token is.
/// Thread: any. Source: server/auth/store.go, `TokenProvider`.
class TokenProvider {
 public:
  virtual ~TokenProvider() = default;

  /// Authentication was switched on; tokens can be assigned from now on. Idempotent.
  virtual void enable() = 0;
  /// Authentication was switched off: forgets every token that is kept here. Idempotent.
  virtual void disable() = 0;

  /// What the member that a client logs in at puts into the log entry (`simple_token` of
  /// InternalAuthenticateRequest), so that all members assign the same token; empty if tokens need
  /// no such agreement (JWT).
  virtual Result<std::string> prefix() = 0;

  /// The token of a user, made when the entry of an Authenticate is applied, on each member.
  /// `simple_token`: the entry's, from prefix(); `raft_index`: the entry's.
  /// *Errors:* etcd's own, if this member can't sign.
  virtual Result<std::string> assign(std::string_view user, std::uint64_t auth_revision,
                                     std::string_view simple_token, std::uint64_t raft_index) = 0;

  /// Whose token this is; nothing if it is unknown, expired or wrongly signed. Waits for nothing:
  /// a simple token whose entry has not been applied here yet is unknown (see `token_index`).
  virtual std::optional<AuthInfo> info(std::string_view token) = 0;

  /// The user is gone or has a new password: forgets the tokens that are kept for it.
  virtual void invalidate_user(std::string_view user) = 0;
};

}  // namespace truss::auth
