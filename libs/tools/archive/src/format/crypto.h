#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>

#include "truss/archive/keys.h"

// All that the archive asks of libsodium and OpenSSL.
namespace truss::archive {

inline constexpr std::size_t kDigestBytes = 32;
inline constexpr std::size_t kShortDigestBytes = 8;
inline constexpr std::size_t kKeyBytes = 32;

/// Of the pieces, one after the other.
std::string sha256(std::initializer_list<ByteView> pieces);
std::string hmac_sha256(ByteView key, ByteView bytes);
/// A digest that may stand in the clear: without the public key, which no object tells, guesses at
/// `bytes` can't be tried against it.
std::string short_digest(const Key& key, ByteView bytes);
/// From the kernel, never from a seed: keys are made of them.
std::string random_bytes(std::size_t size);

/// \param secret_half  kKeyBytes
Key key_of_secret(std::string secret_half);

/// Encrypts the key of one object to `key`. *Errors:* kInvalidArgument for a key of no use.
Result<std::string> seal_object_key(const Key& key, ByteView object_key);
/// *Errors:* kCorruption.
Result<std::string> open_object_key(const Key& key, ByteView sealed);

/// \param digest_before  of the frame before, which ties the block to its place; gives the nonce
std::string encrypt_block(ByteView object_key, ByteView digest_before, ByteView plain);
/// *Errors:* kCorruption.
Result<std::string> decrypt_block(ByteView object_key, ByteView digest_before, ByteView encrypted);

}  // namespace truss::archive
