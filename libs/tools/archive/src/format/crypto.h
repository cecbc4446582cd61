#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>

#include "truss/archive/keys.h"

// The cryptographic primitives of the archive format, from libsodium and OpenSSL.
namespace truss::archive {

inline constexpr std::size_t kDigestBytes = 32;
inline constexpr std::size_t kShortDigestBytes = 8;
inline constexpr std::size_t kKeyBytes = 32;

/// Returns the SHA-256 digest of the concatenated arguments.
std::string sha256(std::initializer_list<ByteView> pieces);
std::string hmac_sha256(ByteView key, ByteView bytes);
/// Returns the MD5 digest, which S3 uses as a transfer checksum.
std::string md5(ByteView bytes);
/// Returns the first 8 bytes of SHA-256(public key, bytes). Anyone who has the public key can test
/// guesses of `bytes` against the result.
std::string short_digest(const Key& key, ByteView bytes);
/// Returns random bytes from the kernel. They become keys, so they never come from a seed.
std::string random_bytes(std::size_t size);

/// Derives the key pair from a private key of kKeyBytes bytes.
Key key_pair_of(std::string private_key);

/// Encrypts one object's key to `key`. *Errors:* kInvalidArgument if the public key is unusable.
Result<std::string> seal_object_key(const Key& key, ByteView object_key);
/// The inverse of seal_object_key(). *Errors:* kCorruption.
Result<std::string> open_object_key(const Key& key, ByteView sealed);

/// Encrypts one block of an archive file. `digest_before` is the checksum of the file up to the
/// block. As the nonce, it ties the block to its position.
std::string encrypt_block(ByteView object_key, ByteView digest_before, ByteView plain);
/// The inverse of encrypt_block(). *Errors:* kCorruption.
Result<std::string> decrypt_block(ByteView object_key, ByteView digest_before, ByteView encrypted);

}  // namespace truss::archive
