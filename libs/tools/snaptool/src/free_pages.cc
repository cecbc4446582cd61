#include "free_pages.h"

#include "truss/bolt/builder.h"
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

/// Appends the SHA-256 trailer. The image has to be read back to compute the hash, because the meta
/// pages are at the start of the file but are written last.
Result<snap::ImageInfo> append_trailer(File& file) {
  snap::ImageInfo info{.hashed = true};
  snap::ImageHasher hasher;
  std::string chunk(1 << 20, '\0');
  for (std::size_t got = chunk.size(); got == chunk.size(); info.image_bytes += got) {
    TRUSS_ASSIGN(got, file.pread(chunk, info.image_bytes));
    hasher.update({chunk.data(), got});
  }
  info.hash = hasher.finish();
  TRUSS_TRY(file.pwrite({info.hash.data(), info.hash.size()}, info.image_bytes));
  TRUSS_TRY(file.sync());
  return info;
}

}  // namespace

Result<snap::ImageInfo> copy_without_free_pages(FileSystem& fs, const std::string& from,
                                                const std::string& to) {
  // Open without a lock: on NFS it would conflict with the lock of the save that created the file.
  TRUSS_ASSIGN(DbFile source, DbFile::open(fs, from, DbFile::Lock::kNone));
  TRUSS_TRY(check_pages(source));  // copying a corrupt file would hide the corruption and drop data
                                   // that free pages still hold
  TRUSS_ASSIGN(const auto file, create_anew(fs, to));
  bolt::Builder builder(*file, to, {.page_size = source.db().page_size(), .fill = 1.0});
  MemorySparer memory(source.tx());
  TRUSS_TRY(copy_bucket(source.tx().top(), builder, memory));
  TRUSS_TRY(builder.finish());
  return append_trailer(*file);
}

}  // namespace truss::snaptool
