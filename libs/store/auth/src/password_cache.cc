#include "password_cache.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "truss/common/check.h"

namespace truss::auth {
namespace {

constexpr std::size_t kMaxKept = 65536;

/// The length prefix keeps different sequences of parts from giving the same text.
void append_part(std::string& out, std::string_view part) {
  out += std::to_string(part.size());
  out += ':';
  out += part;
}

}  // namespace

PasswordCache::~PasswordCache() { OPENSSL_cleanse(key_.data(), key_.size()); }

std::string PasswordCache::mac(std::string_view user, std::string_view hash,
                               std::string_view password) const {
  // Generate the key on first use, because OpenSSL's random generator allocates 250 KiB and many
  // clusters have no users.
  std::call_once(key_made_, [this] {
    TRUSS_CHECK(RAND_bytes(key_.data(), static_cast<int>(key_.size())) == 1);
  });
  std::string text;
  text.reserve(user.size() + hash.size() + password.size() + 64);
  append_part(text, user);
  append_part(text, hash);
  append_part(text, password);
  std::string out(EVP_MAX_MD_SIZE, '\0');
  unsigned size = 0;
  HMAC(EVP_sha256(), key_.data(), static_cast<int>(key_.size()),
       reinterpret_cast<const unsigned char*>(text.data()), text.size(),
       reinterpret_cast<unsigned char*>(out.data()), &size);
  OPENSSL_cleanse(text.data(), text.size());
  out.resize(size);
  return out;
}

void PasswordCache::add(const std::string& mac, MonoTime now) {
  if (until_.size() >= kMaxKept) {
    std::erase_if(until_, [now](const auto& entry) { return entry.second < now; });
  }
  if (until_.size() < kMaxKept) until_[mac] = now + remembered_;
}

bool PasswordCache::holds(const std::string& mac, MonoTime now) {
  const auto it = until_.find(mac);
  if (it == until_.end()) return false;
  if (now < it->second) {
    it->second = now + remembered_;
    return true;
  }
  until_.erase(it);
  return false;
}

}  // namespace truss::auth
