#include <algorithm>
#include <cerrno>
#include <filesystem>

#include "database.h"
#include "page_checksum.h"
#include "truss/bolt/empty_file.h"
#include "truss/bolt/meta_pages.h"
#include "truss/common/crc32c.h"
#include "truss/common/host_paths.h"

// A database is created in place, which preserves links, mounts, the owner and the mode. Until its
// contents and its name are durable, the file is one byte longer than its pages. No complete
// database has such a size, so an interrupted creation cannot be confused with a corrupt database.
namespace truss::bolt {
namespace {

constexpr std::uint64_t kNewPages = 4;  // two meta pages, an empty freelist, an empty leaf

/// The checksums only fill bytes that are otherwise zero.
std::string new_image(std::uint32_t page_size, bool checksums) {
  if (page_size == 0) page_size = kDefaultPageSize;
  std::string image(kNewPages * page_size, '\0');
  const auto page = [&](std::uint64_t id) { return image.data() + id * page_size; };
  Meta meta{.page_size = page_size, .root = 3, .freelist = 2, .high_water = kNewPages};
  store_le(page(meta.freelist), meta.freelist);
  store_le(page(meta.freelist) + 8, kFreelistFlag);
  store_le(page(meta.root), meta.root);
  store_le(page(meta.root) + 8, kLeafFlag);
  if (checksums) {
    meta.root_checksum = add_checksums({}, page(meta.root), page_size, meta.txid);
    meta.freelist_checksum = crc32c(ByteView(page(meta.freelist), page_size));
  }
  for (; meta.txid < 2; ++meta.txid)
    encode_meta(meta, static_cast<int>(meta.txid), page(meta.txid));
  return image;
}

/// Whether the file is empty, or holds only what an interrupted creation has written, with or
/// without checksums.
Result<bool> needs_creation(File& file) {
  TRUSS_ASSIGN(const std::uint64_t size, file.size());
  if (size % kNewPages != 1 || !valid_page_size(size / kNewPages)) return size == 0;
  std::string found(size, '\0');
  TRUSS_TRY(file.pread(found, 0));
  const std::string image = new_image(static_cast<std::uint32_t>(size / kNewPages), true) + '\0';
  return std::ranges::equal(found, image, [](char a, char b) { return a == 0 || a == b; });
}

/// Syncs the directory that holds the file, which need not be that of a symbolic link to it.
Result<> sync_name(FileSystem& fs, const std::string& path, bool existed) {
  std::error_code ignored;
  const std::string target =
      uses_host_paths(fs) ? std::filesystem::canonical(path, ignored).string() : "";
  Result<> synced = fs.sync_dir(parent_path(target.empty() ? path : target));
  if (synced || !existed) return synced;
  // A prepared file can be in an unreadable directory, or be mounted into a read-only image.
  const Error& error = synced.error();
  return error.code == Code::kPermissionDenied || error.sys_errno == EINVAL ? Result<>() : synced;
}

}  // namespace

std::string empty_file(std::uint32_t page_size) { return new_image(page_size, false); }

Result<> lock_file(File& file, const std::string& path, bool exclusive) {
  auto locked = file.try_lock(LockKind::kFlock, exclusive);
  if (!locked && !exclusive && has_no_locks(locked.error())) return {};
  if (locked || locked.error().code != Code::kUnavailable) return locked;
  return fail("bolt " + path + ": the file is in use by another process",
              std::move(locked).error());
}

Result<std::unique_ptr<File>> open_existing(FileSystem& fs, const std::string& path,
                                            const Options& options) {
  TRUSS_ASSIGN(auto file, fs.open(path, {}));
  // This check precedes the lock, which would make a concurrent creation fail.
  TRUSS_ASSIGN(const bool unfinished, needs_creation(*file));
  // A caller that names a transaction inspects the meta pages as they are.
  if (unfinished && options.txid == 0) {
    return fail(Code::kNotFound,
                "bolt " + path + ": the file is empty, or its creation has not finished", ENODATA);
  }
  TRUSS_TRY(lock_file(*file, path, false));
  return file;
}

Result<std::unique_ptr<File>> open_or_create(FileSystem& fs, const std::string& path,
                                             const Options& options) {
  const bool existed = exists(fs, path);
  TRUSS_ASSIGN(auto file, fs.open(path, {.write = true, .create = !existed, .mode = options.mode}));
  TRUSS_TRY(lock_file(*file, path, true));
  TRUSS_ASSIGN(const bool create, needs_creation(*file));
  if (!create) return file;
  if (existed) {
    // An earlier attempt may have used another page size.
    TRUSS_TRY(file->truncate(0));
    TRUSS_TRY(file->sync());
  }
  const std::string image = new_image(options.page_size, options.page_checksums.value_or(true));
  TRUSS_TRY(file->truncate(image.size() + 1));
  TRUSS_TRY(file->pwrite(image, 0));
  TRUSS_TRY(file->sync());
  TRUSS_TRY(sync_name(fs, path, existed));
  TRUSS_TRY(file->truncate(image.size()));
  TRUSS_TRY(file->sync());
  return file;
}

}  // namespace truss::bolt
