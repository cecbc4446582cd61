#pragma once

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

namespace truss::auth {

/// Where the keys of signed tokens lie, and how long such tokens live.
struct JwtOptions {
  const SignMethod* method = nullptr;
  std::string public_key_file;
  std::string private_key_file;
  Duration ttl = std::chrono::minutes(5);
};

/// Signed tokens: nothing is kept, any member that has the key knows whose they are. Keys are read
/// again every few seconds; with the new ones tokens of the old ones are worth nothing.
class JwtTokens final : public TokenProvider {
 public:
  JwtTokens(FileSystem& files, Runtime& runtime, Logger& logger, JwtOptions options);
  ~JwtTokens() override;
  /// Reads the keys. *Errors:* what is wrong with which.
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
    std::string open, secret;
    friend bool operator==(const Files&, const Files&) = default;
  };
  struct Given {
    std::uint64_t revision = 0;
    std::int64_t expires = 0;
    std::string token;
  };
  Result<Files> read_files() const;
  Result<> take(Files files);
  void look();
  void look_later();
  std::shared_ptr<const JwtKey> key();

  FileSystem& files_;
  Clock& clock_;
  Logger& logger_;
  const JwtOptions options_;
  Files last_;                ///< on the loop's thread, after load()
  std::string last_trouble_;  ///< likewise
  std::mutex mutex_;
  std::shared_ptr<const JwtKey> key_;
  /// To verify or sign costs more than a put: what was done for one is good for the same again.
  TextMap<JwtClaims> verified_;
  TextMap<Given> given_;  ///< by user
  std::unique_ptr<Executor> loop_;
};

}  // namespace truss::auth
