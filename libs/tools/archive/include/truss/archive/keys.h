#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

namespace truss::archive {

/// An X25519 key. The public half writes an archive; only the secret half reads it.
struct Key {
  std::string public_half{};  ///< empty: no encryption
  std::string secret_half{};  ///< empty if not known

  /// 8 bytes by which objects name the key; empty without encryption.
  std::string id() const;
};
using Keys = std::vector<Key>;

/// Makes a key: the secret half in `path` (0600), the public one in `path`.pub.
/// *Errors:* kAlreadyExists if either is there; I/O. *Durability:* both are on disk.
Result<Key> make_key_files(FileSystem& fs, const std::string& path);
/// Reads either file. *Errors:* kInvalidArgument if it holds no key, or a mistyped one; I/O.
Result<Key> read_key_file(FileSystem& fs, const std::string& path);

}  // namespace truss::archive
