#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

namespace truss::archive {

/// An X25519 key pair. Writing an archive needs the public key, and reading needs the private key.
struct Key {
  std::string public_key{};   ///< Empty means no encryption.
  std::string private_key{};  ///< Empty if only the public key is known.

  /// Returns the 8 bytes by which objects refer to this key, or "" without encryption.
  std::string id() const;
};
using Keys = std::vector<Key>;

/// Generates a key pair. Writes the private key to `path` (mode 0600) and the public key to
/// `path`.pub. *Errors:* kAlreadyExists if either file exists; I/O errors.
/// *Durability:* both files are on disk when the function returns.
Result<Key> make_key_files(FileSystem& fs, const std::string& path);
/// Reads a public or private key file.
/// *Errors:* kInvalidArgument if the file holds no key or the checksum is wrong; I/O errors.
Result<Key> read_key_file(FileSystem& fs, const std::string& path);

}  // namespace truss::archive
