#pragma once

#include <optional>

#include "truss/bolt/meta.h"
#include "truss/bolt/page.h"

/// Page checksums, which detect a page that did not reach the disk completely. Truss stores them in
/// bytes that the bbolt format does not use. bbolt ignores these bytes and writes zeros there.
///
/// Format: the last 16 bytes of a leaf or branch page (including its overflow pages) hold a u64
/// transaction ID, a u32 magic number, and a u32 CRC-32C of the page's data and the preceding 12
/// bytes. In a meta page, the meta record is followed by a u32 magic number and a u32 CRC-32C of
/// the record. This mark means that all pages written by that commit have checksums.
namespace truss::bolt {

inline constexpr std::uint64_t kChecksumBytes = 16;

/// Writes the checksum trailer to a page of `size` bytes whose first `used` bytes hold data.
void add_checksum(char* page, std::uint64_t size, std::uint64_t used, std::uint64_t txid);
/// Returns the ID of the transaction that wrote `page`, or nullopt if the page has no valid
/// checksum.
std::optional<std::uint64_t> written_by(const PageRef& page);

/// Records in the meta page `page` that all pages written by its commit have checksums.
void add_checksum_mark(char* page);
bool has_checksum_mark(ByteView page);

}  // namespace truss::bolt
