#include "truss/bolt/freelist_page.h"

#include <algorithm>

#include "truss/common/crc32c.h"

namespace truss::bolt {

std::uint64_t freelist_bytes(std::uint64_t count) {
  return kHeaderBytes + 8 * (count + (count >= kLongFreelist ? 1 : 0));
}

std::uint64_t freelist_pages(std::uint64_t count, std::uint64_t page_size) {
  return freelist_bytes(count) / page_size + 1;
}

namespace {

/// Returns the bytes of `pages` from the mapping, or reads them from `file` into `storage`.
Result<ByteView> bytes_of_run(const View& view, Run pages, File* file, std::string& storage) {
  const std::uint64_t offset = pages.first * view.page_size, size = pages.count * view.page_size;
  if (file == nullptr) return ByteView(view.base + offset, size);
  storage.resize(size);
  TRUSS_TRY(file->pread(storage, offset));
  return ByteView(storage);
}

PageChecksum freelist_checksum_of(const Meta& meta) {
  return meta.root_checksum ? PageChecksum(meta.freelist_checksum) : std::nullopt;
}

Result<StoredFreelist> decode_freelist(const View& view, std::uint64_t id, PageChecksum checksum,
                                       File* file) {
  if (id < kFirstDataPage || id >= view.page_limit) {
    return fail(Code::kCorruption, "bolt " + *view.path + ": freelist page " + std::to_string(id) +
                                       " is outside the valid page range [2, " +
                                       std::to_string(view.page_limit) + ")");
  }
  std::string storage;
  TRUSS_ASSIGN(ByteView bytes, bytes_of_run(view, {id, 1}, file, storage));
  const char* p = bytes.data();
  const std::uint64_t overflow = load_le<std::uint32_t>(p + 12);
  if (load_le<std::uint64_t>(p) != id || load_le<std::uint16_t>(p + 8) != kFreelistFlag ||
      overflow >= view.page_limit - id) {
    return Unexpected(view.corrupt_page(id, "not a freelist page (wrong id, flags or length)"));
  }
  if (overflow > 0) {
    TRUSS_ASSIGN(bytes, bytes_of_run(view, {id, overflow + 1}, file, storage));
    p = bytes.data();
  }
  const std::uint64_t room = ((overflow + 1) * view.page_size - kHeaderBytes) / 8;
  std::uint64_t count = load_le<std::uint16_t>(p + 10);
  const char* ids = p + kHeaderBytes;
  std::uint64_t skipped = 0;
  if (count == kLongFreelist) {
    count = load_le<std::uint64_t>(ids);
    skipped = 1;
  }
  if (count > room - skipped) {
    return Unexpected(view.corrupt_page(
        id, "freelist of " + std::to_string(count) + " page IDs does not fit in its pages"));
  }
  if (checksum && crc32c(bytes) != *checksum)
    return Unexpected(view.corrupt_page(id, "checksum mismatch in the freelist"));
  StoredFreelist list{{id, overflow + 1}, {}};
  list.ids.resize(count);
  for (std::uint64_t i = 0; i < count; ++i) {
    list.ids[i] = load_le<std::uint64_t>(ids + 8 * (i + skipped));
  }
  if (!std::is_sorted(list.ids.begin(), list.ids.end()))
    std::sort(list.ids.begin(), list.ids.end());
  return list;
}

}  // namespace

Result<StoredFreelist> read_freelist(const View& view, std::uint64_t id) {
  return decode_freelist(view, id, std::nullopt, nullptr);
}

Result<StoredFreelist> read_freelist(const View& view, const Meta& meta) {
  return decode_freelist(view, meta.freelist, freelist_checksum_of(meta), nullptr);
}

Result<StoredFreelist> read_freelist(const View& view, const Meta& meta, File& file) {
  return decode_freelist(view, meta.freelist, freelist_checksum_of(meta), &file);
}

void encode_freelist(const std::vector<Run>& runs, Run pages, char* page) {
  std::uint64_t count = 0;
  for (const Run run : runs) count += run.count;
  store_le(page, pages.first);
  store_le(page + 8, kFreelistFlag);
  store_le(page + 10, static_cast<std::uint16_t>(std::min(count, kLongFreelist)));
  store_le(page + 12, static_cast<std::uint32_t>(pages.count - 1));
  char* next = page + kHeaderBytes;
  if (count >= kLongFreelist) {
    store_le(next, count);
    next += 8;
  }
  for (const Run run : runs) {
    for (std::uint64_t i = 0; i < run.count; ++i, next += 8) store_le(next, run.first + i);
  }
}

}  // namespace truss::bolt
