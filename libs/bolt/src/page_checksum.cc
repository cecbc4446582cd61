#include "page_checksum.h"

#include <algorithm>

#include "truss/common/crc32c.h"
#include "truss/common/zeros.h"

// A page that Truss wrote consists of its header, elements and data, unused space (zeros), a table
// with one checksum per element, and a trailer. The trailer's CRC covers the page up to the end of
// the data. The checksum of the whole page is stored in the page's parent.
namespace truss::bolt {
namespace {

constexpr std::uint64_t kMarkBytes = 8;
constexpr std::uint32_t kChecksumMagic = 0x6b636574;  // "teck"

/// The trailer has the transaction ID at offset 0, the magic number at 8, and this CRC at 12.
std::uint32_t trailer_crc(const char* trailer, std::uint32_t data_crc) {
  return crc32c(ByteView(trailer, 12), data_crc);
}

/// The value of a record directly follows its key.
std::uint32_t record_crc(const KeyValue& pair) {
  return crc32c(ByteView(pair.key.data(), pair.key.size() + pair.value.size()),
                static_cast<std::uint32_t>(pair.key.size()));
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

const char* trailer_of(const PageRef& page) { return page.data + page.bytes - kTrailerBytes; }

/// Returns the offsets [first, second) of the space between the data and the checksum table. The
/// range is empty if the page is malformed.
std::pair<std::uint64_t, std::uint64_t> unused_space(const PageRef& page) {
  const std::uint64_t reserved = page.has_trailer() ? checksum_bytes(page.count) : 0;
  const std::uint64_t end = page.bytes - std::min(page.bytes, reserved);
  return {std::min(used_bytes(page), end), end};
}

/// Returns the number of the one bit whose flip changes the CRC-32C of `size` bytes by `change`.
/// A CRC is linear, so the change depends only on the distance of that bit from the end.
std::optional<std::uint64_t> locate_flipped_bit(std::uint64_t size, std::uint32_t change) {
  constexpr std::uint32_t kPolynomial = 0x82f63b78;
  std::uint32_t effect = 1;
  for (std::uint64_t bit = size * 8; bit-- > 0;) {
    effect = (effect >> 1) ^ ((effect & 1) != 0 ? kPolynomial : 0);
    if (effect == change) return bit;
  }
  return std::nullopt;
}

/// Whether table entry number `entry` matches its record. The trailer's CRC does not cover the
/// table.
bool confirms_checksum(const PageRef& page, std::uint64_t entry) {
  const auto i = static_cast<std::uint32_t>(entry);
  KeyValue pair;
  return i < page.count && page.pair(i, pair) && page.record_matches(i, pair);
}

/// Corrects one flipped bit outside a leaf's records, so that the page has the checksum `expected`.
/// Any corruption has a small chance to look like one flipped bit, so the correction is accepted
/// only if the trailer is then valid and the unused space is zero.
bool correct_flipped_bit(std::string& bytes, std::uint32_t expected) {
  const auto bit = locate_flipped_bit(bytes.size(), crc32c(bytes) ^ expected);
  if (!bit) return false;
  const std::uint64_t at = *bit / 8;
  std::string corrected = bytes;
  corrected[at] = static_cast<char>(corrected[at] ^ (1 << *bit % 8));
  PageRef page;
  if (!page.read_header(corrected.data(), corrected.size()) || !written_by(page)) return false;
  const auto [unused, table] = unused_space(page);
  const bool in_record = page.leaf && at >= page.element_at(page.count) && at < unused;
  if (in_record || !all_zero(ByteView(corrected).substr(unused, table - unused))) return false;
  const bool in_table = at >= table && at < page.bytes - kTrailerBytes;
  if (page.leaf && in_table && !confirms_checksum(page, (at - table) / kChecksumBytes))
    return false;
  bytes = std::move(corrected);
  return true;
}

}  // namespace

bool PageRef::has_trailer() const {
  return load_le<std::uint32_t>(trailer_of(*this) + 8) == kChecksumMagic &&
         used_bytes(*this) + kTrailerBytes <= bytes;
}

std::uint32_t add_checksums(std::span<const Item> items, char* page, std::uint64_t size,
                            std::uint64_t txid) {
  PageRef written;
  written.read_header(page, size);
  char* entry = page + size - checksum_bytes(items.size());
  for (std::uint32_t i = 0; i < written.count; ++i, entry += kChecksumBytes) {
    KeyValue pair;
    store_le(entry, written.leaf && written.pair(i, pair) ? record_crc(pair) : items[i].checksum());
  }
  const std::uint64_t used = used_bytes(written);
  const std::uint32_t data_crc = crc32c(ByteView(page, used));
  char* trailer = entry;
  store_le(trailer, txid);
  store_le(trailer + 8, kChecksumMagic);
  store_le(trailer + 12, trailer_crc(trailer, data_crc));
  return crc32c(ByteView(page + used, size - used), data_crc);
}

std::uint32_t checksum_of(const PageRef& page) { return crc32c(ByteView(page.data, page.bytes)); }

bool PageRef::matches(PageChecksum expected) const {
  if (expected) return checksum_of(*this) == *expected;
  return !has_trailer() || written_by(*this).has_value();
}

bool PageRef::record_matches(std::uint32_t i, const KeyValue& pair) const {
  return load_le<std::uint32_t>(trailer_of(*this) + 8) == kChecksumMagic &&
         checksum(i) == record_crc(pair);
}

std::string describe_mismatch(const PageRef& page) {
  std::string text = "checksum mismatch";
  std::uint32_t intact = 0;
  std::optional<ByteView> first_corrupt;
  for (std::uint32_t i = 0; page.leaf && i < page.count; ++i) {
    KeyValue pair;
    if (!page.pair(i, pair)) continue;
    if (page.record_matches(i, pair)) {
      ++intact;
    } else if (!first_corrupt) {
      first_corrupt = pair.key.substr(0, 64);
    }
  }
  // If no record matches, the page probably has no checksum table.
  if (intact > 0 && first_corrupt) text += " in the record " + truss::quoted(*first_corrupt);
  return text;
}

std::optional<std::uint64_t> written_by(const PageRef& page) {
  if (!page.has_trailer()) return std::nullopt;
  const char* trailer = trailer_of(page);
  const std::uint32_t data_crc = crc32c(ByteView(page.data, used_bytes(page)));
  if (load_le<std::uint32_t>(trailer + 12) != trailer_crc(trailer, data_crc)) return std::nullopt;
  return load_le<std::uint64_t>(trailer);
}

bool restore_redundant_bytes(std::string& bytes, std::uint32_t expected) {
  if (correct_flipped_bit(bytes, expected)) return true;
  PageRef page;
  if (!page.read_header(bytes.data(), bytes.size())) return false;
  const auto [unused, table] = unused_space(page);
  std::fill_n(bytes.data() + unused, table - unused, '\0');
  return crc32c(bytes) == expected || correct_flipped_bit(bytes, expected);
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
