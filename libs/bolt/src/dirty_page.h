#pragma once

#include <span>
#include <vector>

#include "node.h"

namespace truss::bolt {

/// A page that a commit will write, with its overflow pages.
struct DirtyPage {
  std::uint64_t id = 0;
  std::uint64_t bytes = 0;
  const char* image = nullptr;  ///< if null, the page is encoded from `items` when it is written
  std::span<const Item> items{};
  bool leaf = false;
  std::uint64_t checksum_txid = 0;  ///< if not 0, a page without an image gets checksums

  /// Prefetches what encoding the page will read.
  void prefetch() const;
};

/// Encodes pages into one small buffer, which stays in the CPU's cache until the kernel has copied
/// it. The records of a large page are not copied at all.
class PageEncoder {
 public:
  PageEncoder(Arena& arena, std::uint64_t page_size) : arena_(arena), page_size_(page_size) {}

  /// Returns the parts of `page` in order. Their bytes are valid until clear().
  std::span<const ByteView> encode(const DirtyPage& page);
  /// Whether the caller should write the encoded pages now, and call clear().
  bool full() const { return used_ >= kBufferBytes; }
  void clear() { used_ = 0; }

 private:
  static constexpr std::uint64_t kBufferBytes = 128 << 10;

  char* reserve(std::uint64_t bytes);
  void encode_large(const DirtyPage& page);

  Arena& arena_;
  const std::uint64_t page_size_;
  char* buffer_ = nullptr;
  std::uint64_t used_ = 0;
  std::vector<ByteView> parts_;
};

}  // namespace truss::bolt
