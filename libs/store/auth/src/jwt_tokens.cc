#include "jwt_tokens.h"

#include <utility>

namespace truss::auth {
namespace {

constexpr Duration kBetweenLooks = std::chrono::seconds(5);
constexpr std::size_t kMaxRemembered = 16384;
constexpr std::uint64_t kMaxKeyBytes = 1 << 20;

std::int64_t unix_seconds(WallTime time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count();
}

template <class Map>
void make_room(Map& map) {
  if (map.size() >= kMaxRemembered) map.clear();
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
  TRUSS_TRY(take(std::move(files)));
  look_later();
  return {};
}

Result<JwtTokens::Files> JwtTokens::read_files() const {
  const auto read = [this](const std::string& path) -> Result<std::string> {
    if (path.empty()) return std::string();
    return read_file(files_, path, kMaxKeyBytes);
  };
  Files files;
  TRUSS_ASSIGN(files.open, read(options_.public_key_file));
  TRUSS_ASSIGN(files.secret, read(options_.private_key_file));
  return files;
}

Result<> JwtTokens::take(Files files) {
  TRUSS_ASSIGN(JwtKey fresh, JwtKey::make(*options_.method, files.open, files.secret));
  last_ = std::move(files);
  const std::lock_guard lock(mutex_);
  key_ = std::make_shared<const JwtKey>(std::move(fresh));
  verified_.clear();
  given_.clear();
  return {};
}

void JwtTokens::look_later() {
  loop_->post_at(clock_.now() + kBetweenLooks, [this] { look(); });
}

void JwtTokens::look() {
  auto files = read_files();
  Result<> taken;
  if (!files) {
    taken = Unexpected(std::move(files).error());
  } else if (*files != last_) {
    taken = take(*std::move(files));
    if (taken) logger_.info("took new keys for tokens");
  }
  std::string trouble = taken ? std::string() : taken.error().message;
  if (!trouble.empty() && trouble != last_trouble_) {
    logger_.warn("keys for tokens are no good; going on with those before",
                 {{"error", std::string_view(trouble)}});
  }
  last_trouble_ = std::move(trouble);
  look_later();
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
    const auto it = given_.find(user);
    if (it != given_.end() && it->second.revision == auth_revision &&
        it->second.expires == expires) {
      return it->second.token;
    }
    key = key_;
  }
  TRUSS_ASSIGN(std::string token, make_jwt(*key, {std::string(user), auth_revision}, expires));
  const std::lock_guard lock(mutex_);
  if (key == key_) {
    make_room(given_);
    given_[std::string(user)] = {auth_revision, expires, token};
  }
  return token;
}

std::optional<AuthInfo> JwtTokens::info(std::string_view token) {
  const WallTime now = clock_.wall();
  std::shared_ptr<const JwtKey> key;
  {
    const std::lock_guard lock(mutex_);
    const auto it = verified_.find(token);
    if (it != verified_.end()) {
      const auto& expires = it->second.expires;
      if (!expires || unix_seconds(now) < *expires) return it->second.who;
      verified_.erase(it);
      return std::nullopt;
    }
    key = key_;
  }
  auto claims = read_jwt(*key, token, now);
  if (!claims) return std::nullopt;
  const std::lock_guard lock(mutex_);
  if (key == key_) {
    make_room(verified_);
    verified_[std::string(token)] = *claims;
  }
  return std::move(claims->who);
}

}  // namespace truss::auth
