#pragma once

#include <cerrno>
#include <cstdint>
#include <string>

#include "truss/common/file_system.h"

namespace truss {

/// Whether an operation failed because a volume or a quota is full.
inline bool is_out_of_space(const Error& error) {
  return error.sys_errno == ENOSPC || error.sys_errno == EDQUOT;
}

/// An optional ability of a FileSystem: it allocates disk blocks before a file grows. A writer thus
/// learns of a full disk while it can still back out. Thread: any.
class SpaceClaims {
 public:
  virtual ~SpaceClaims() = default;
  /// Announces that the contents of the file will end at `end`, and allocates the blocks up to
  /// there without changing the file's size. The first claim for a file must name the end of its
  /// present contents. Errors: is_out_of_space().
  virtual Result<> claim(const std::string& path, std::uint64_t end) = 0;
  /// Checks whether an optional overwrite, such as a step of a defragmentation, may proceed. If a
  /// copy shares the file's blocks, overwriting needs free blocks, and must not use up the disk
  /// reserve. Errors: is_out_of_space().
  virtual Result<> permit_rewrite(const std::string& path) = 0;
};

/// Calls SpaceClaims::claim() if `files` has that ability, and succeeds otherwise.
inline Result<> claim_space(FileSystem& files, const std::string& path, std::uint64_t end) {
  auto* const claims = dynamic_cast<SpaceClaims*>(&files);
  return claims != nullptr ? claims->claim(path, end) : Result<>();
}

/// Calls SpaceClaims::permit_rewrite() if `files` has that ability, and succeeds otherwise.
inline Result<> permit_rewrite(FileSystem& files, const std::string& path) {
  auto* const claims = dynamic_cast<SpaceClaims*>(&files);
  return claims != nullptr ? claims->permit_rewrite(path) : Result<>();
}

}  // namespace truss
