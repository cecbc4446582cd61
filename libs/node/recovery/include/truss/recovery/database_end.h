#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

/// Decides for all tools whether a database file ends with a SHA-256 trailer that they must verify.
namespace truss::recovery {

/// Returns whether a file of this size has a SHA-256 trailer after its pages.
/// Errors: kCorruption if the file ends with neither a complete page nor a complete trailer.
Result<bool> carries_hash(const std::string& path, std::uint64_t file_bytes,
                          std::uint32_t page_size);

/// Like carries_hash(), for the file at `path`. Returns false for a member's database to which the
/// member has committed. Whatever follows its pages has no meaning, such as the outdated trailer of
/// a snapshot that was copied into the data directory. Errors: also I/O.
Result<bool> ends_with_hash(FileSystem& fs, const std::string& path);

/// Verifies the trailer if ends_with_hash() finds one, and returns whether it did.
/// Errors: kCorruption if the trailer is wrong; those of ends_with_hash().
Result<bool> verify_end(
    FileSystem& fs, const std::string& path,
    const std::function<void(std::uint64_t done, std::uint64_t total)>& progress = {});

}  // namespace truss::recovery
