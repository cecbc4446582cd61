#include "truss/bolttool/edited_copy.h"

#include "truss/bolt/unused_space.h"
#include "truss/recovery/database_end.h"
#include "truss/snap/image.h"

namespace truss::bolttool {

Result<> check_snapshot_hash(FileSystem& fs, const Image& image) {
  return snap::verify_image(fs, image.path()).transform([](const snap::ImageInfo&) {});
}

Result<> check_size_and_hash(FileSystem& fs, const Image& image) {
  TRUSS_TRY(recovery::verify_end(fs, image.path()));
  return {};
}

Result<> finish_edited_copy(FileSystem& fs, const Image& source, Edit edit, File& copy,
                            const std::string& path) {
  const bool is_snapshot = snap::has_image_hash(source.file_bytes());
  TRUSS_ASSIGN(std::uint64_t size, copy.size());
  if (snap::has_image_hash(size)) size -= snap::kImageHashBytes;
  if (Result<> hash = check_snapshot_hash(fs, source); !hash) {
    if (hash.error().code != Code::kCorruption) return hash;
    // Copy the wrong hash, so that the copy is still recognized as corrupt.
    const char* end = source.view().base + source.file_bytes();
    return copy.pwrite({end - snap::kImageHashBytes, end}, size);
  }
  // Unused pages are kept if a later repair may need them: after a lost meta page, or after a
  // page-level edit of a database.
  const bool has_both_metas = source.metas()[0].meta && source.metas()[1].meta;
  if (has_both_metas && (is_snapshot || edit == Edit::kContents)) {
    const Result<bool> erased = bolt::erase_unused_space(copy, path);
    if (!erased && erased.error().code != Code::kCorruption) return Unexpected(erased.error());
  }
  if (is_snapshot) TRUSS_TRY(snap::write_image_hash(copy, size));
  return {};
}

}  // namespace truss::bolttool
