#pragma once

#include <mutex>
#include <string>

#include "text_map.h"
#include "truss/auth/token_provider.h"
#include "truss/common/clock.h"

namespace truss::auth {

/// Tokens that each member stores in memory. A token consists of 16 letters, a dot, and the index
/// of the raft entry that issued it. Each use resets the token's TTL.
/// Source: server/auth/simple_token.go.
class SimpleTokens final : public TokenProvider {
 public:
  /// A `ttl` of 0 selects etcd's default of 300 seconds.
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
  std::size_t look_at_ = 1024;  ///< token count at which expired tokens are next removed
};

}  // namespace truss::auth
