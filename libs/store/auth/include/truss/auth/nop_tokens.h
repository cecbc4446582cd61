#pragma once

#include "truss/auth/errors.h"
#include "truss/auth/token_provider.h"

namespace truss::auth {

/// Gives no tokens and knows none: users are those of certificates alone. What etcd does for an
/// empty `--auth-token`.
class NopTokens final : public TokenProvider {
 public:
  static NopTokens& instance() {
    static NopTokens tokens;
    return tokens;
  }
  void enable() override {}
  void disable() override {}
  Result<std::string> prefix() override { return std::string(); }
  Result<std::string> assign(std::string_view, std::uint64_t, std::string_view,
                             std::uint64_t) override {
    return Unexpected(errors::auth_failed());
  }
  std::optional<AuthInfo> info(std::string_view) override { return std::nullopt; }
  void invalidate_user(std::string_view) override {}
};

}  // namespace truss::auth
