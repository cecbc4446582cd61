#pragma once

#include "truss/bolttool/image.h"

/// Decides whether the edited copy of a file gets a snapshot's hash, and keeps its unused pages.
namespace truss::bolttool {

/// Errors: kCorruption if `image` is a snapshot whose SHA-256 hash is wrong; I/O.
Result<> check_snapshot_hash(FileSystem& fs, const Image& image);
/// Like check_snapshot_hash(), but also rejects a file that ends neither with a page nor with a
/// hash, because its copy would not show that corruption.
Result<> check_size_and_hash(FileSystem& fs, const Image& image);

enum class Edit : std::uint8_t {
  kPages,     ///< A later step of the repair may need the unused pages of a database.
  kContents,  ///< The unused pages are erased.
};

/// Completes `copy`, which is the temporary file at `path`. The copy of a snapshot gets a new hash
/// only if the hash of `source` is right, and keeps the wrong one otherwise. A corrupt copy keeps
/// its unused pages. Errors: I/O. Durability: none.
Result<> finish_edited_copy(FileSystem& fs, const Image& source, Edit edit, File& copy,
                            const std::string& path);

}  // namespace truss::bolttool
