#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "jwt_claims.h"
#include "jwt_key.h"
#include "text_map.h"
#include "truss/auth/token_provider.h"
#include "truss/common/executor.h"
#include "truss/common/file_system.h"
#include "truss/common/log.h"
#include "truss/common/log_rate_limit.h"

namespace truss::auth {

/// The signing method, key files and lifetime of JWT tokens.
struct JwtOptions {
  const SignMethod* method = nullptr;
  std::string public_key_file;
  std::string private_key_file;
  Duration ttl = std::chrono::minutes(5);
};

/// Issues signed, stateless tokens that any member with the key can verify. The key files are
/// reread every few seconds. When the keys change, tokens signed with the old keys become invalid.
class JwtTokens final : public TokenProvider {
 public:
  JwtTokens(FileSystem& files, Runtime& runtime, Logger& logger, JwtOptions options);
  ~JwtTokens() override;
  /// Loads the keys. Errors: the message says which key is invalid and why.
  Result<> load();

  void enable() override {}
  void disable() override {}
  Result<std::string> prefix() override { return std::string(); }
  Result<std::string> assign(std::string_view user, std::uint64_t auth_revision,
                             std::string_view simple_token, std::uint64_t raft_index) override;
  std::optional<AuthInfo> info(std::string_view token) override;
  void invalidate_user(std::string_view) override {}

 private:
  struct Files {
    std::string public_key, private_key;
    friend bool operator==(const Files&, const Files&) = default;
  };
  struct Issued {
    std::uint64_t revision = 0;
    std::int64_t expires = 0;
    std::string token;
  };
  Result<Files> read_files() const;
  Result<> install(Files files);
  void reload();
  void schedule_reload();
  std::shared_ptr<const JwtKey> key();
  Result<AuthInfo> verify(std::string_view token);
  void log_rejection(const Error& rejection);

  FileSystem& files_;
  Clock& clock_;
  Logger& logger_;
  const JwtOptions options_;
  Files last_;              ///< after load(), accessed only on `loop_`
  std::string last_error_;  ///< accessed only on `loop_`
  std::mutex mutex_;
  std::shared_ptr<const JwtKey> key_;
  /// Caches verified tokens, because verifying or signing a token costs more than a put.
  TextMap<JwtClaims> verified_;
  TextMap<Issued> issued_;  ///< the last token issued to each user
  /// Each kind has its own limit, so that routine expiries do not hide a wrong key.
  std::map<Code, LogRateLimit> rejection_lines_;
  std::unique_ptr<Executor> loop_;
};

}  // namespace truss::auth
