#include "page_checksum.h"

#include <algorithm>

#include "truss/common/crc32c.h"

namespace truss::bolt {
namespace {

constexpr std::uint64_t kMarkBytes = 8;
constexpr std::uint32_t kChecksumMagic = 0x6b636574;  // "teck"

std::uint32_t checksum(const char* page, std::uint64_t used, const char* trailer) {
  return crc32c(ByteView(trailer, 12), crc32c(ByteView(page, used)));
}

/// Returns the offset at which the page's data ends, or an offset past the end of the page if its
/// last element is corrupt.
std::uint64_t used_bytes(const PageRef& page) {
  if (page.count == 0) return kHeaderBytes;
  KeyValue last;
  const bool valid =
      page.leaf ? page.pair(page.count - 1, last) : page.key(page.count - 1, last.key);
  if (!valid) return page.bytes + 1;
  const ByteView end = page.leaf ? last.value : last.key;
  return static_cast<std::uint64_t>(end.data() + end.size() - page.data);
}

}  // namespace

void add_checksum(char* page, std::uint64_t size, std::uint64_t used, std::uint64_t txid) {
  char* trailer = page + size - kChecksumBytes;
  store_le(trailer, txid);
  store_le(trailer + 8, kChecksumMagic);
  store_le(trailer + 12, checksum(page, used, trailer));
}

std::optional<std::uint64_t> written_by(const PageRef& page) {
  const std::uint64_t used = used_bytes(page);
  if (used + kChecksumBytes > page.bytes) return std::nullopt;
  const char* trailer = page.data + page.bytes - kChecksumBytes;
  const bool marked = load_le<std::uint32_t>(trailer + 8) == kChecksumMagic &&
                      load_le<std::uint32_t>(trailer + 12) == checksum(page.data, used, trailer);
  if (!marked) return std::nullopt;
  return load_le<std::uint64_t>(trailer);
}

void add_checksum_mark(char* page) {
  store_le(page + kMetaBytes, kChecksumMagic);
  store_le(page + kMetaBytes + 4, crc32c(ByteView(page, kMetaBytes)));
}

bool has_checksum_mark(ByteView page) {
  return page.size() >= kMetaBytes + kMarkBytes &&
         load_le<std::uint32_t>(page.data() + kMetaBytes) == kChecksumMagic &&
         load_le<std::uint32_t>(page.data() + kMetaBytes + 4) == crc32c(page.substr(0, kMetaBytes));
}

}  // namespace truss::bolt
