#include "truss/auth/make_tokens.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "jwt_tokens.h"
#include "simple_tokens.h"
#include "truss/auth/nop_tokens.h"
#include "truss/common/go_duration.h"
#include "truss/common/join.h"

namespace truss::auth {
namespace {

using Options = std::map<std::string, std::string, std::less<>>;

/// A longer TTL could overflow the time at which a token expires.
constexpr Duration kLongestTtl = std::chrono::years(50);

Unexpected invalid(const std::string& why) {
  return fail(Code::kInvalidArgument, "auth: invalid auth options: " + why);
}

Result<Options> named_options(const std::vector<std::string>& parts) {
  Options options;
  for (std::size_t i = 1; i < parts.size(); ++i) {
    const std::vector<std::string> pair = truss::split(parts[i], '=');
    if (pair.size() != 2) return invalid("\"" + parts[i] + "\" must have the form NAME=VALUE");
    if (!options.emplace(pair[0], pair[1]).second) return invalid(pair[0] + " is given twice");
  }
  return options;
}

std::string take(Options& options, std::string_view name) {
  const auto it = options.find(name);
  if (it == options.end()) return {};
  std::string value = std::move(it->second);
  options.erase(it);
  return value;
}

Result<JwtOptions> jwt_options(Options options, Logger& logger) {
  JwtOptions jwt;
  const std::string method = take(options, "sign-method");
  jwt.method = SignMethod::find(method);
  if (jwt.method == nullptr) {
    return invalid(
        "sign-method \"" + method +
        "\" is not supported; use EdDSA, or RS, PS, ES or HS followed by 256, 384 or 512");
  }
  jwt.public_key_file = take(options, "pub-key");
  jwt.private_key_file = take(options, "priv-key");
  if (const std::string ttl = take(options, "ttl"); !ttl.empty()) {
    const auto parsed = parse_go_duration(ttl);
    if (!parsed) return invalid("ttl \"" + ttl + "\" is not a valid duration (example: 5m)");
    jwt.ttl = std::min<Duration>(*parsed, kLongestTtl);
  }
  if (options.empty()) return jwt;
  std::vector<std::string> names;
  for (const auto& [name, value] : options) names.push_back(name);
  logger.warn("unknown JWT options", {{"keys", names}});
  return jwt;
}

}  // namespace

Result<std::unique_ptr<TokenProvider>> make_tokens(std::string_view options, Duration simple_ttl,
                                                   FileSystem& files, Runtime& runtime,
                                                   Logger& logger) {
  const std::vector<std::string> parts = truss::split(options, ',');
  TRUSS_ASSIGN(Options named, named_options(parts));
  if (parts[0] == "simple") {
    logger.warn("simple token is not cryptographically signed");
    return std::make_unique<SimpleTokens>(runtime.clock(), std::min(simple_ttl, kLongestTtl));
  }
  if (parts[0].empty()) return std::make_unique<NopTokens>();
  if (parts[0] != "jwt")
    return invalid("\"" + parts[0] + "\" is not a token type; use simple or jwt");
  TRUSS_ASSIGN(JwtOptions jwt, jwt_options(std::move(named), logger));
  auto tokens = std::make_unique<JwtTokens>(files, runtime, logger, std::move(jwt));
  TRUSS_TRY(tokens->load());
  return tokens;
}

}  // namespace truss::auth
