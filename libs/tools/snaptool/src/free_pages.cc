#include "free_pages.h"

#include "truss/bolt/builder.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/unused_space.h"
#include "truss/common/own_files.h"
#include "truss/snaptool/records.h"

namespace truss::snaptool {
namespace {

Result<> copy_bucket(const bolt::Bucket& from, bolt::Builder& to, MemorySparer& memory) {
  bolt::Cursor cursor = from.cursor();
  TRUSS_ASSIGN(auto pair, cursor.first());
  while (pair) {
    memory.touched(pair->key.size() + pair->value.size());
    if (pair->is_bucket) {
      TRUSS_ASSIGN(const auto inner, from.bucket(pair->key));
      if (!inner)
        return fail(Code::kCorruption, "bucket " + truss::quoted(pair->key) + " is out of order");
      TRUSS_TRY(to.begin_bucket(pair->key, inner->sequence()));
      TRUSS_TRY(copy_bucket(*inner, to, memory));
      TRUSS_TRY(to.end_bucket());
    } else {
      TRUSS_TRY(to.put(pair->key, pair->value));
    }
    TRUSS_ASSIGN(pair, cursor.next());
  }
  return {};
}

}  // namespace

Result<snap::ImageInfo> copy_without_free_pages(FileSystem& fs, const std::string& from,
                                                const std::string& to) {
  // Open without a lock: on NFS it would conflict with the lock of the save that created the file.
  TRUSS_ASSIGN(DbFile source, DbFile::open(fs, from, DbFile::Lock::kNone));
  // Copying a corrupt file would hide the corruption, and drop data that free pages still hold.
  TRUSS_TRY(check_pages(source));
  TRUSS_ASSIGN(const auto file, create_anew(fs, to));
  bolt::Builder builder(*file, to, {.page_size = source.db().page_size(), .fill = 1.0});
  MemorySparer memory(source.tx());
  TRUSS_TRY(copy_bucket(source.tx().top(), builder, memory));
  TRUSS_TRY(builder.finish());
  TRUSS_ASSIGN(const std::uint64_t size, file->size());
  TRUSS_ASSIGN(const snap::ImageHash hash, snap::write_image_hash(*file, size));
  TRUSS_TRY(file->sync());
  return snap::ImageInfo{size, true, hash};
}

bool may_hold_deleted_data(ByteView head) {
  // Only Truss writes checksums, and it sends zeros in place of free pages.
  const auto choice = bolt::choose_meta(head, "snapshot");
  return !choice || !choice->meta.root_checksum;
}

Result<bool> erase_free_pages(File& file, snap::ImageHash& hash) {
  TRUSS_ASSIGN(const std::string head, bolt::read_head(file));
  if (!may_hold_deleted_data(head) || !bolt::choose_meta(head, "snapshot")) return false;
  Result<bool> changed = bolt::erase_unused_space(file, "snapshot");
  if (!changed && changed.error().code != Code::kCorruption) return changed;
  if (!changed.value_or(false)) return false;
  TRUSS_ASSIGN(const std::uint64_t size, file.size());
  TRUSS_ASSIGN(hash, snap::write_image_hash(file, size - snap::kImageHashBytes));
  return true;
}

}  // namespace truss::snaptool
