#include "truss/recovery/database_end.h"

#include "truss/bolt/meta_pages.h"
#include "truss/datadir/data_dir.h"
#include "truss/snap/image.h"

namespace truss::recovery {

Result<bool> carries_hash(const std::string& path, std::uint64_t file_bytes,
                          std::uint32_t page_size) {
  constexpr std::uint32_t kSectorBytes = 512;
  const bool hashed = snap::has_image_hash(file_bytes);
  const std::uint64_t image = hashed ? file_bytes - snap::kImageHashBytes : file_bytes;
  if (image % page_size == 0) return hashed;
  return fail(Code::kCorruption,
              path + ": the file is truncated or has extra bytes at its end: its size, " +
                  std::to_string(file_bytes) + " bytes, is not a whole number of " +
                  std::to_string(page_size) + "-byte pages, even allowing for a SHA-256 trailer (" +
                  std::to_string(file_bytes % kSectorBytes) + " bytes past a sector boundary)");
}

Result<bool> ends_with_hash(FileSystem& fs, const std::string& path) {
  TRUSS_ASSIGN(const auto file, fs.open(path, {}));
  TRUSS_ASSIGN(const std::uint64_t size, file->size());
  TRUSS_ASSIGN(const std::string head, bolt::read_head(*file));
  const auto metas = bolt::choose_meta(head, path);
  if (!metas) return snap::has_image_hash(size);
  // Both meta pages of a snapshot have the same root, and every commit that changes data moves it.
  const bool committed = metas->other_valid && metas->other.root != metas->meta.root;
  const bool complete = size >= metas->meta.high_water * metas->meta.page_size;
  if (committed && complete && datadir::find(fs, path).db == path) return false;
  return carries_hash(path, size, metas->meta.page_size);
}

Result<bool> verify_end(FileSystem& fs, const std::string& path,
                        const std::function<void(std::uint64_t, std::uint64_t)>& progress) {
  TRUSS_ASSIGN(const bool hashed, ends_with_hash(fs, path));
  if (hashed) TRUSS_TRY(snap::verify_image(fs, path, progress));
  return hashed;
}

}  // namespace truss::recovery
