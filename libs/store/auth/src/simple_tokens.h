#pragma once

#include <mutex>
#include <string>

#include "text_map.h"
#include "truss/auth/token_provider.h"
#include "truss/common/clock.h"

namespace truss::auth {

/// Tokens that each member keeps: 16 letters, a dot, and the index of the log entry that gave it.
/// Each use renews a token's life. Source: server/auth/simple_token.go.
class SimpleTokens final : public TokenProvider {
 public:
  /// `ttl`: 0 means etcd's 300 s.
  SimpleTokens(Clock& clock, Duration ttl);

  void enable() override;
  void disable() override;
  Result<std::string> prefix() override;
  Result<std::string> assign(std::string_view user, std::uint64_t auth_revision,
                             std::string_view simple_token, std::uint64_t raft_index) override;
  std::optional<AuthInfo> info(std::string_view token) override;
  void invalidate_user(std::string_view user) override;

 private:
  struct Owner {
    std::string user;
    MonoTime until;
  };
  void forget_expired(MonoTime now);

  Clock& clock_;
  const Duration ttl_;
  std::mutex mutex_;
  bool enabled_ = false;
  TextMap<Owner> tokens_;
  std::size_t look_at_ = 1024;  ///< how many tokens make it worth to look for expired ones
};

}  // namespace truss::auth
