#include "truss/common/file_writes.h"

#include "truss/common/own_files.h"
#include "truss/common/rename_over.h"
#include "truss/common/zeros.h"

namespace truss {

Result<> copy_file(FileSystem& fs, const std::string& from, File& to, ZeroChunks zeros) {
  TRUSS_ASSIGN(const auto source, fs.open(from, {}));
  // A chunk stays in the CPU's cache between the read and the write. For larger writes, Linux also
  // allocates large blocks of memory, which a virtual machine may have to fetch from its host.
  std::string chunk(std::size_t{256} << 10, '\0');
  for (std::uint64_t at = 0;;) {
    TRUSS_ASSIGN(const std::size_t got, source->pread(chunk, at));
    if (got == 0) return zeros == ZeroChunks::kWrite ? Result<>() : to.truncate(at);
    const ByteView bytes(chunk.data(), got);
    if (zeros == ZeroChunks::kWrite || !all_zero(bytes)) TRUSS_TRY(to.pwrite(bytes, at));
    at += got;
  }
}

Result<> copy_and_sync(FileSystem& fs, const std::string& from, const std::string& to,
                       ZeroChunks zeros) {
  TRUSS_TRY(fs.open(from, {}));  // An unreadable source leaves `to` unchanged.
  TRUSS_ASSIGN(const auto file, create_anew(fs, to));
  TRUSS_TRY(copy_file(fs, from, *file, zeros));
  return file->sync();
}

Result<> commit_file(FileSystem& fs, File& file, const std::string& temporary,
                     const std::string& path) {
  TRUSS_TRY(file.sync());
  TRUSS_TRY(rename_over(fs, temporary, path));
  return fs.sync_dir(parent_path(path));
}

Result<> replace_file(FileSystem& fs, const std::string& path, ByteView bytes,
                      const ReplaceOptions& options) {
  const std::string temporary = path + options.suffix;
  TRUSS_ASSIGN(const auto file, create_anew(fs, temporary, {.mode = options.mode}));
  if (!bytes.empty()) TRUSS_TRY(file->pwrite(bytes, 0));
  if (options.before_commit) TRUSS_TRY(options.before_commit(temporary));
  return commit_file(fs, *file, temporary, path);
}

}  // namespace truss
