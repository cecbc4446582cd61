#pragma once

#include <memory>
#include <string_view>

#include "truss/auth/token_provider.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"

namespace truss::auth {

/// The tokens that `--auth-token` asks for: `simple`, or `jwt,sign-method=RS256,priv-key=FILE` with
/// optional `pub-key=FILE` and `ttl=5m`.
/// `simple_ttl`: of `--auth-token-ttl`, for simple tokens.
/// The references outlive the result.
/// *Errors:* etcd's, and what is wrong: an unknown kind, method or malformed option; keys that
/// can't be read or don't belong together.
Result<std::unique_ptr<TokenProvider>> make_tokens(std::string_view options, Duration simple_ttl,
                                                   FileSystem& files, Runtime& runtime,
                                                   Logger& logger);

}  // namespace truss::auth
