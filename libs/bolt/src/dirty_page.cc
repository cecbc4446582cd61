#include "dirty_page.h"

#include <cstring>

#include "page_checksum.h"

namespace truss::bolt {

void DirtyPage::prefetch() const {
  for (const Item& item : items) prefetch_bytes(item.key().data(), 128);
}

char* PageEncoder::reserve(std::uint64_t bytes) {
  const std::uint64_t capacity = kBufferBytes + 2 * page_size_;
  if (used_ + bytes > capacity) return arena_.bytes(bytes);
  if (buffer_ == nullptr) buffer_ = arena_.bytes(capacity);
  return buffer_ + std::exchange(used_, used_ + bytes);
}

std::span<const ByteView> PageEncoder::encode(const DirtyPage& page) {
  parts_.clear();
  if (page.image != nullptr) {
    parts_.emplace_back(page.image, page.bytes);
  } else if (page.bytes > page_size_) {
    encode_large(page);
  } else {
    char* out = reserve(page.bytes);
    encode_page(page.items, page.leaf, page.id, 0, out, page.bytes);
    if (page.checksum_txid != 0) add_checksums(page.items, out, page.bytes, page.checksum_txid);
    parts_.emplace_back(out, page.bytes);
  }
  return parts_;
}

void PageEncoder::encode_large(const DirtyPage& page) {
  const std::uint64_t head_bytes = kHeaderBytes + kElementBytes * page.items.size();
  char* head = reserve(head_bytes);
  encode_elements(page.items, page.leaf, page.id,
                  static_cast<std::uint32_t>(page.bytes / page_size_ - 1), head);
  parts_.emplace_back(head, head_bytes);
  for (const Item& item : page.items) {
    parts_.push_back(item.key());
    if (page.leaf) parts_.push_back(item.value());
  }
  std::uint64_t unused = page.bytes;
  for (const ByteView part : parts_) unused -= part.size();
  char* zeros = reserve(unused);
  std::memset(zeros, 0, unused);
  parts_.emplace_back(zeros, unused);
}

}  // namespace truss::bolt
