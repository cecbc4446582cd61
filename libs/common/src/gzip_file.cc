#include "log_rotation.h"
#include "truss/common/gzip_encoder.h"
#include "truss/common/own_files.h"

namespace truss {

Result<> gzip_file(FileSystem& files, const std::string& from, const std::string& to) {
  constexpr std::size_t kChunkBytes = std::size_t{1} << 20;
  TRUSS_ASSIGN(const FileInfo info, files.stat(from));
  TRUSS_ASSIGN(const auto in, files.open(from, {}));
  TRUSS_ASSIGN(const auto out, create_anew(files, to, {.mode = info.mode & 0777}));
  GzipEncoder encoder;
  std::string chunk(kChunkBytes, '\0');
  std::uint64_t at = 0;
  std::uint64_t written = 0;
  while (true) {
    TRUSS_ASSIGN(const std::size_t size, in->pread(chunk, at));
    const bool last = size < kChunkBytes;
    const std::string packed = encoder.add({chunk.data(), size}, last);
    TRUSS_TRY(out->pwrite(packed, written));
    if (last) return out->sync_data();
    at += size;
    written += packed.size();
  }
}

}  // namespace truss
