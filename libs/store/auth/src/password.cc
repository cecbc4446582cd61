#include "truss/auth/password.h"

#include <nettle/blowfish.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>

#include <array>
#include <cstdint>

namespace truss::auth {
namespace {

constexpr std::size_t kHashLength = 60;
constexpr std::size_t kSettingLength = 29;  // $2b$10$ and 22 characters of salt
// Go's `$2a$` is the algorithm that Nettle calls `$2b$`. Nettle's own `$2a$` gives different
// results for some bytes above 127.
constexpr char kNettleVersion = 'b';
constexpr char kGoVersion = 'a';

// With cost -1 and a null salt, both are taken from `setting`. Returns an empty string if Nettle
// rejects the setting.
std::string bcrypt(std::string_view password, std::string_view setting, int cost,
                   const std::uint8_t* salt) {
  std::array<std::uint8_t, kMaxPasswordBytes + 1> key{};  // the terminating zero byte is hashed too
  const std::size_t size = password.copy(reinterpret_cast<char*>(key.data()), kMaxPasswordBytes);
  std::array<std::uint8_t, BLOWFISH_BCRYPT_HASH_SIZE> hash{};
  const int done =
      blowfish_bcrypt_hash(hash.data(), size, key.data(), setting.size(),
                           reinterpret_cast<const std::uint8_t*>(setting.data()), cost, salt);
  OPENSSL_cleanse(key.data(), key.size());
  return done != 0 ? std::string(hash.begin(), hash.begin() + kHashLength) : std::string();
}

}  // namespace

Result<> check_password(std::string_view password) {
  if (password.size() <= kMaxPasswordBytes) return {};
  return fail(Code::kUnknown, "bcrypt: password length exceeds 72 bytes");
}

Result<std::string> hash_password(std::string_view password, int cost) {
  TRUSS_TRY(check_password(password));
  if (cost < kMinBcryptCost) cost = kDefaultBcryptCost;
  std::array<std::uint8_t, BLOWFISH_BCRYPT_BINSALT_SIZE> salt{};
  if (RAND_bytes(salt.data(), static_cast<int>(salt.size())) != 1) {
    return fail(Code::kInternal, "bcrypt: failed to generate a random salt");
  }
  std::string hash = bcrypt(password, "2b", cost, salt.data());
  if (hash.empty())
    return fail(Code::kInternal,
                "bcrypt: failed to hash a password with cost " + std::to_string(cost));
  hash[2] = kGoVersion;
  return hash;
}

bool password_matches(std::string_view hash, std::string_view password) {
  if (hash.size() != kHashLength || !hash.starts_with("$2")) return false;
  std::string setting(hash.substr(0, kSettingLength));
  setting[2] = kNettleVersion;
  const std::string found = bcrypt(password, setting, -1, nullptr);
  return !found.empty() &&
         CRYPTO_memcmp(found.data() + kSettingLength, hash.data() + kSettingLength,
                       kHashLength - kSettingLength) == 0;
}

}  // namespace truss::auth
