#pragma once

#include <optional>
#include <string>

#include "truss/bolt/format.h"
#include "truss/common/bytes.h"
#include "truss/common/error.h"

namespace truss::bolt {

/// Bytes of a meta page that carry meaning: header and meta record.
inline constexpr std::uint64_t kMetaBytes = kHeaderBytes + 64;
/// The same, including the checksums that Truss appends to the meta record.
inline constexpr std::uint64_t kExtendedMetaBytes = kMetaBytes + 32;

/// The root of one committed state of the file.
struct Meta {
  std::uint32_t page_size = 0;
  std::uint64_t root = 0;
  std::uint64_t sequence = 0;
  std::uint64_t freelist = kNoFreelist;
  std::uint64_t high_water = 0;  ///< one past the last page ever allocated
  std::uint64_t txid = 0;
  /// The checksum of the root page. If it is present, every page of this state has a checksum in
  /// its parent. It is absent if another program, such as etcd, wrote this state.
  std::optional<std::uint32_t> root_checksum{};
  std::uint32_t freelist_checksum = 0;  ///< valid if there is a root_checksum and a freelist
};

struct MetaChoice {
  Meta meta;
  int slot = 0;              ///< page it lies in, 0 or 1
  bool other_valid = false;  ///< the other page holds a valid meta too
  Meta other{};              ///< if so
};

/// Writes a whole meta page of `meta.page_size` zeroed bytes at `page`.
void encode_meta(const Meta& meta, int slot, char* page);

/// Picks the valid meta with the higher txid from the first bytes of a file, probing the page
/// sizes if page 0 is damaged. Errors: kCorruption with the fault of page 0.
Result<MetaChoice> choose_meta(ByteView head, const std::string& path);

/// Id of the next transaction. Invariant: the meta page it goes to (id mod 2, as in bbolt) is not
/// the one that holds the current state, so a torn write never costs both.
std::uint64_t next_txid(std::uint64_t txid, int slot);

class Tx;

/// Returns the committed state that `tx` began with. A write transaction has its own `txid`.
const Meta& meta_of(const Tx& tx);

/// Returns both meta pages of the image of `tx`, which are the first piece of Tx::write_to().
/// Errors: kCorruption if the file is truncated.
[[nodiscard]] Result<std::string> image_head(const Tx& tx);

}  // namespace truss::bolt
