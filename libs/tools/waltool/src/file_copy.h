#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/common/own_files.h"

namespace truss::waltool {

/// Copies the file `from` to `to`, which is created or truncated. *Errors:* I/O.
/// *Durability:* the copy's contents are on disk, but not its name.
inline Result<> copy_and_sync(FileSystem& fs, const std::string& from, const std::string& to) {
  constexpr std::size_t kChunkBytes = 1 << 20;
  TRUSS_ASSIGN(const auto in, fs.open(from, {}));
  TRUSS_ASSIGN(const auto out, create_anew(fs, to));
  std::string chunk(kChunkBytes, '\0');
  for (std::uint64_t at = 0;;) {
    TRUSS_ASSIGN(const std::size_t got, in->pread(chunk, at));
    if (got == 0) return out->sync();
    TRUSS_TRY(out->pwrite(ByteView(chunk).substr(0, got), at));
    at += got;
  }
}

}  // namespace truss::waltool
