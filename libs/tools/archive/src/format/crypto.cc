#include "format/crypto.h"

#include <nettle/md5.h>
#include <nettle/version.h>
#include <sodium.h>

#include "truss/common/check.h"
#include "truss/snap/image.h"

namespace truss::archive {
namespace {

constexpr std::size_t kTagBytes = crypto_aead_xchacha20poly1305_ietf_ABYTES;
static_assert(crypto_aead_xchacha20poly1305_ietf_NPUBBYTES <= kDigestBytes);

const unsigned char* readable(ByteView bytes) {
  return reinterpret_cast<const unsigned char*>(bytes.data());
}
unsigned char* writable(std::string& bytes) {
  return reinterpret_cast<unsigned char*>(bytes.data());
}

void start_sodium() {
  const int started = sodium_init();
  TRUSS_CHECK(started >= 0, "failed to initialize libsodium");
}

}  // namespace

std::string hmac_sha256(ByteView key, ByteView bytes) {
  crypto_auth_hmacsha256_state state;
  crypto_auth_hmacsha256_init(&state, readable(key), key.size());
  crypto_auth_hmacsha256_update(&state, readable(bytes), bytes.size());
  std::string code(crypto_auth_hmacsha256_BYTES, '\0');
  crypto_auth_hmacsha256_final(&state, writable(code));
  return code;
}

std::string sha256(std::initializer_list<ByteView> pieces) {
  snap::ImageHasher hasher;
  for (const ByteView piece : pieces) hasher.update(piece);
  const snap::ImageHash hash = hasher.finish();
  return {hash.data(), hash.size()};
}

std::string md5(ByteView bytes) {
  // MD5 comes from Nettle, because OpenSSL rejects it in FIPS mode, even as a checksum.
  md5_ctx state;
  md5_init(&state);
  md5_update(&state, bytes.size(), readable(bytes));
  std::string digest(MD5_DIGEST_SIZE, '\0');
#if NETTLE_VERSION_MAJOR >= 4
  md5_digest(&state, writable(digest));
#else
  md5_digest(&state, digest.size(), writable(digest));
#endif
  return digest;
}

std::string short_digest(const Key& key, ByteView bytes) {
  return sha256({key.public_key, bytes}).substr(0, kShortDigestBytes);
}

std::string random_bytes(std::size_t size) {
  start_sodium();
  std::string bytes(size, '\0');
  randombytes_buf(bytes.data(), size);
  return bytes;
}

Key key_pair_of(std::string private_key) {
  start_sodium();
  Key key{std::string(kKeyBytes, '\0'), std::move(private_key)};
  crypto_scalarmult_base(writable(key.public_key), readable(key.private_key));
  return key;
}

Result<std::string> seal_object_key(const Key& key, ByteView object_key) {
  std::string sealed(kKeyBytes + crypto_box_SEALBYTES, '\0');
  if (crypto_box_seal(writable(sealed), readable(object_key), kKeyBytes,
                      readable(key.public_key)) == 0)
    return sealed;
  return fail(Code::kInvalidArgument,
              "the public key cannot be used for encryption; create a key with `snapctl keygen`");
}

Result<std::string> open_object_key(const Key& key, ByteView sealed) {
  std::string object_key(kKeyBytes, '\0');
  if (sealed.size() != kKeyBytes + crypto_box_SEALBYTES ||
      crypto_box_seal_open(writable(object_key), readable(sealed), sealed.size(),
                           readable(key.public_key), readable(key.private_key)) != 0) {
    return fail(Code::kCorruption, "the file's encryption key cannot be decrypted");
  }
  return object_key;
}

std::string encrypt_block(ByteView object_key, ByteView digest_before, ByteView plain) {
  std::string encrypted(plain.size() + kTagBytes, '\0');
  crypto_aead_xchacha20poly1305_ietf_encrypt(writable(encrypted), nullptr, readable(plain),
                                             plain.size(), nullptr, 0, nullptr,
                                             readable(digest_before), readable(object_key));
  return encrypted;
}

Result<std::string> decrypt_block(ByteView object_key, ByteView digest_before, ByteView encrypted) {
  std::string plain(encrypted.size(), '\0');
  if (crypto_aead_xchacha20poly1305_ietf_decrypt(
          writable(plain), nullptr, nullptr, readable(encrypted), encrypted.size(), nullptr, 0,
          readable(digest_before), readable(object_key)) != 0) {
    return fail(Code::kCorruption, "a data block cannot be decrypted");
  }
  plain.resize(encrypted.size() - kTagBytes);
  return plain;
}

}  // namespace truss::archive
