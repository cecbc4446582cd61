#include "jwt_tokens.h"

#include <utility>

#include "truss/common/pem.h"
#include "truss/common/text_file.h"

namespace truss::auth {
namespace {

constexpr Duration kReloadInterval = std::chrono::seconds(5);
constexpr std::size_t kMaxCacheEntries = 16384;
constexpr std::uint64_t kMaxKeyBytes = 1 << 20;

std::int64_t unix_seconds(WallTime time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count();
}

/// Like etcd, the member accepts any bytes around a PEM block, and any bytes as an HMAC secret.
Result<> check_key_text(const SignMethod& method, const std::string& path, ByteView bytes) {
  const auto text = plain_text(bytes);
  if (text || method.family == SignMethod::Family::kHmac || !decode_pem(bytes).blocks.empty())
    return {};
  return fail(path + ": expected a key in PEM format", text.error());
}

template <class Map>
void clear_if_full(Map& map) {
  if (map.size() >= kMaxCacheEntries) map.clear();
}

}  // namespace

JwtTokens::JwtTokens(FileSystem& files, Runtime& runtime, Logger& logger, JwtOptions options)
    : files_(files),
      clock_(runtime.clock()),
      logger_(logger),
      options_(std::move(options)),
      loop_(runtime.make_executor("auth-keys")) {}

JwtTokens::~JwtTokens() { loop_->stop(); }

Result<> JwtTokens::load() {
  TRUSS_ASSIGN(Files files, read_files());
  TRUSS_TRY(install(std::move(files)));
  schedule_reload();
  return {};
}

Result<JwtTokens::Files> JwtTokens::read_files() const {
  const auto read = [this](const std::string& path) -> Result<std::string> {
    if (path.empty()) return std::string();
    return read_file(files_, path, kMaxKeyBytes);
  };
  Files files;
  TRUSS_ASSIGN(files.public_key, read(options_.public_key_file));
  TRUSS_ASSIGN(files.private_key, read(options_.private_key_file));
  return files;
}

Result<> JwtTokens::install(Files files) {
  TRUSS_TRY(check_key_text(*options_.method, options_.public_key_file, files.public_key));
  TRUSS_TRY(check_key_text(*options_.method, options_.private_key_file, files.private_key));
  TRUSS_ASSIGN(JwtKey fresh, JwtKey::make(*options_.method, files.public_key, files.private_key));
  last_ = std::move(files);
  const std::lock_guard lock(mutex_);
  key_ = std::make_shared<const JwtKey>(std::move(fresh));
  verified_.clear();
  issued_.clear();
  return {};
}

void JwtTokens::schedule_reload() {
  loop_->post_at(clock_.now() + kReloadInterval, [this] { reload(); });
}

void JwtTokens::reload() {
  auto files = read_files();
  Result<> status;
  if (!files) {
    status = Unexpected(std::move(files).error());
  } else if (files->private_key.empty() && !last_.private_key.empty()) {
    // The public key alone would be accepted, but then no user could log in.
    status = fail(Code::kInvalidArgument, options_.private_key_file + ": the file is empty");
  } else if (*files != last_) {
    status = install(*std::move(files));
    if (status) logger_.info("reloaded the JWT keys");
  }
  std::string error_text = status ? std::string() : status.error().message;
  if (!error_text.empty() && error_text != last_error_) {
    logger_.warn("failed to reload the JWT keys; still using the previous keys",
                 {{"error", std::string_view(error_text)}});
  }
  last_error_ = std::move(error_text);
  schedule_reload();
}

std::shared_ptr<const JwtKey> JwtTokens::key() {
  const std::lock_guard lock(mutex_);
  return key_;
}

Result<std::string> JwtTokens::assign(std::string_view user, std::uint64_t auth_revision,
                                      std::string_view, std::uint64_t) {
  const std::int64_t expires = unix_seconds(clock_.wall() + options_.ttl);
  std::shared_ptr<const JwtKey> key;
  {
    const std::lock_guard lock(mutex_);
    // Tokens have a resolution of one second, so logins within the same second share a signature.
    const auto it = issued_.find(user);
    if (it != issued_.end() && it->second.revision == auth_revision &&
        it->second.expires == expires) {
      return it->second.token;
    }
    key = key_;
  }
  TRUSS_ASSIGN(std::string token, make_jwt(*key, {std::string(user), auth_revision}, expires));
  const std::lock_guard lock(mutex_);
  // Do not cache the token if the keys were reloaded while it was being signed.
  if (key == key_) {
    clear_if_full(issued_);
    issued_[std::string(user)] = {auth_revision, expires, token};
  }
  return token;
}

std::optional<AuthInfo> JwtTokens::info(std::string_view token) {
  auto who = verify(token);
  if (who) return *std::move(who);
  log_rejection(who.error());
  return std::nullopt;
}

/// The client gets only `invalid auth token`, which it needs to recognize. The message is etcd's.
void JwtTokens::log_rejection(const Error& rejection) {
  std::unique_lock lock(mutex_);
  const auto suppressed = rejection_lines_[rejection.code].admit(clock_.now());
  lock.unlock();
  if (!suppressed) return;
  logger_.warn("failed to parse a JWT token",
               {{"error", std::string_view(rejection.message)}, {"suppressed", *suppressed}});
}

Result<AuthInfo> JwtTokens::verify(std::string_view token) {
  const WallTime now = clock_.wall();
  std::shared_ptr<const JwtKey> key;
  {
    const std::lock_guard lock(mutex_);
    const auto it = verified_.find(token);
    if (it != verified_.end()) {
      const auto expires = it->second.expires;
      if (!expires || unix_seconds(now) < *expires) return it->second.who;
      verified_.erase(it);
      return Unexpected(expired_jwt(*expires, now));
    }
    key = key_;
  }
  auto claims = read_jwt(*key, token, now);
  if (!claims) return Unexpected(std::move(claims).error());
  const std::lock_guard lock(mutex_);
  if (key == key_) {
    clear_if_full(verified_);
    verified_[std::string(token)] = *claims;
  }
  return std::move(claims->who);
}

}  // namespace truss::auth
