#include "simple_tokens.h"

#include <openssl/rand.h>

#include <algorithm>
#include <array>

namespace truss::auth {
namespace {

constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
constexpr std::size_t kPrefixLetters = 16;
constexpr Duration kDefaultTtl = std::chrono::seconds(300);
constexpr std::size_t kFewTokens = 1024;

}  // namespace

SimpleTokens::SimpleTokens(Clock& clock, Duration ttl)
    : clock_(clock), ttl_(ttl > Duration::zero() ? ttl : kDefaultTtl) {}

void SimpleTokens::enable() {
  const std::lock_guard lock(mutex_);
  enabled_ = true;
}

void SimpleTokens::disable() {
  const std::lock_guard lock(mutex_);
  enabled_ = false;
  tokens_.clear();
}

Result<std::string> SimpleTokens::prefix() {
  // Discard bytes at or above the largest multiple of 52, so that all letters are equally likely.
  constexpr unsigned kFair = 256 / kLetters.size() * kLetters.size();
  std::string out;
  while (out.size() < kPrefixLetters) {
    std::array<unsigned char, 2 * kPrefixLetters> bytes{};
    if (RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) != 1) {
      return fail(Code::kInternal, "failed to generate random bytes for a token");
    }
    for (const unsigned char byte : bytes) {
      if (byte < kFair && out.size() < kPrefixLetters) out += kLetters[byte % kLetters.size()];
    }
  }
  return out;
}

Result<std::string> SimpleTokens::assign(std::string_view user, std::uint64_t,
                                         std::string_view simple_token, std::uint64_t raft_index) {
  std::string token(simple_token);
  token += '.';
  token += std::to_string(raft_index);
  const MonoTime now = clock_.now();
  const std::lock_guard lock(mutex_);
  if (!enabled_) return token;
  if (tokens_.size() >= look_at_) forget_expired(now);
  tokens_[token] = {std::string(user), now + ttl_};
  return token;
}

std::optional<AuthInfo> SimpleTokens::info(std::string_view token) {
  const MonoTime now = clock_.now();
  const std::lock_guard lock(mutex_);
  const auto it = tokens_.find(token);
  if (it == tokens_.end()) return std::nullopt;
  if (it->second.until < now) {
    tokens_.erase(it);
    return std::nullopt;
  }
  it->second.until = now + ttl_;
  return AuthInfo{it->second.user, 0};  // 0 stands for the current auth revision
}

void SimpleTokens::invalidate_user(std::string_view user) {
  const std::lock_guard lock(mutex_);
  std::erase_if(tokens_, [&](const auto& entry) { return entry.second.user == user; });
}

/// Removes the expired tokens. The next removal (`look_at_`) waits until the table has doubled.
void SimpleTokens::forget_expired(MonoTime now) {
  std::erase_if(tokens_, [&](const auto& entry) { return entry.second.until < now; });
  look_at_ = std::max(kFewTokens, 2 * tokens_.size());
}

}  // namespace truss::auth
