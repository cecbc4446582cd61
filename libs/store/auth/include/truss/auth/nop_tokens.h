#pragma once

#include "truss/auth/errors.h"
#include "truss/auth/token_provider.h"

namespace truss::auth {

/// A provider that neither issues nor accepts tokens, so users can authenticate only with client
/// certificates. etcd behaves this way when `--auth-token` is empty.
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
