#pragma once

#include <optional>
#include <span>
#include <string>

#include "node.h"
#include "truss/bolt/meta.h"
#include "truss/bolt/page.h"

/// Page checksums. Truss stores them in bytes that the bbolt format does not use. bbolt ignores
/// these bytes and writes zeros there. See docs/internals/data-formats.md.
///
/// The checksum of a page is the CRC-32C of all its bytes. It is stored in the page's parent, so it
/// also detects a lost or misdirected write, and it protects a full page that etcd wrote.
///
/// A page that Truss wrote ends with a table of one u32 per element, and then a trailer. The
/// trailer holds a u64 transaction ID, a u32 magic number, and a u32 CRC-32C of the page's data and
/// the preceding 12 bytes. It lets a page be checked when its parent's checksum is not available.
namespace truss::bolt {

/// The bytes that the table and the trailer take in a page of `count` elements.
constexpr std::uint64_t checksum_bytes(std::uint64_t count) {
  return kChecksumBytes * count + kTrailerBytes;
}

/// Writes the table and the trailer of a page of `size` bytes that encode_page() made of `items`.
/// Returns the checksum of the page.
std::uint32_t add_checksums(std::span<const Item> items, char* page, std::uint64_t size,
                            std::uint64_t txid);
std::uint32_t checksum_of(const PageRef& page);
/// Says what is known about a well-formed page that does not match its checksum.
std::string describe_mismatch(const PageRef& page);
/// Returns the ID of the transaction that wrote `page`, or nullopt if the page has no valid
/// trailer.
std::optional<std::uint64_t> written_by(const PageRef& page);

/// Restores the bytes of a corrupt page that hold no key or value of a leaf, in `bytes`. It zeroes
/// the unused space, and in a page with a trailer it also corrects one flipped bit elsewhere.
/// Returns whether the page then has the checksum `expected`. If not, only the unused space may
/// have changed. The caller must confirm a corrected checksum in a branch by reading that child.
bool restore_redundant_bytes(std::string& bytes, std::uint32_t expected);

/// Records in the meta page `page` that all pages written by its commit have trailers. The mark is
/// a u32 magic number and a u32 CRC-32C of the meta record, which it follows.
void add_checksum_mark(char* page);
bool has_checksum_mark(ByteView page);

}  // namespace truss::bolt
