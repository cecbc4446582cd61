#pragma once

#include <memory>
#include <string_view>

#include "truss/auth/token_provider.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"

namespace truss::auth {

/// Creates the token provider that `--auth-token` selects: `simple`, or
/// `jwt,sign-method=RS256,priv-key=FILE` with optional `pub-key=FILE` and `ttl=5m`. `simple_ttl` is
/// the value of `--auth-token-ttl`, and applies to simple tokens. The references must outlive the
/// provider.
/// Errors: etcd's text followed by the cause, which is an unknown token type or signing method, a
/// malformed option, or keys that are unreadable or do not match.
Result<std::unique_ptr<TokenProvider>> make_tokens(std::string_view options, Duration simple_ttl,
                                                   FileSystem& files, Runtime& runtime,
                                                   Logger& logger);

}  // namespace truss::auth
