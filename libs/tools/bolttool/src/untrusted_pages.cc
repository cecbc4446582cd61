#include "untrusted_pages.h"

#include <algorithm>

#include "truss/bolttool/loose_leaf.h"

namespace truss::bolttool {

ByteView key_at(const bolt::PageRef& page, std::uint32_t i) {
  ByteView key;
  return i < page.count && page.key(i, key) ? key : ByteView();
}

std::uint64_t root_of(const bolt::KeyValue& kv) {
  const bool bucket = kv.is_bucket && kv.value.size() >= bolt::kBucketHeaderBytes;
  return bucket ? load_le<std::uint64_t>(kv.value.data()) : 0;
}

bool in_bounds(ByteView key, const bolt::KeyBounds& b) {
  return (!b.has_low || key >= b.low) && (!b.has_high || key < b.high);
}

bool UntrustedPages::load_valid(std::uint64_t id, const bolt::KeyBounds& bounds,
                                bolt::PageRef& page) const {
  if (!view_.load(id, page)) return false;
  ByteView before;
  const char* data = page.data + page.element_at(page.count);
  for (std::uint32_t i = 0; i < page.count; ++i) {
    bolt::KeyValue kv;
    if (page.leaf ? !page.pair(i, kv) : !page.key(i, kv.key)) return false;
    if (kv.key.empty() || kv.key.size() > bolt::kMaxKeyBytes || (i > 0 && kv.key <= before)) {
      return false;
    }
    if (bounds.has_high && kv.key >= bounds.high) return false;
    if (page.leaf && bounds.has_low && kv.key < bounds.low) return false;
    // bolt stores the keys and values contiguously, in the order of their elements.
    if (kv.key.data() != data) return false;
    data = page.leaf ? kv.value.data() + kv.value.size() : kv.key.data() + kv.key.size();
    // The only valid flag of a leaf element is the one that marks a bucket.
    if (page.leaf && load_le<std::uint32_t>(page.data + page.element_at(i)) >
                         static_cast<std::uint32_t>(kv.is_bucket)) {
      return false;
    }
    before = kv.key;
  }
  return true;
}

bolt::KeyBounds bounds_below(const bolt::PageRef& page, std::uint32_t i,
                             const bolt::KeyBounds& bounds) {
  bolt::KeyBounds out = bounds;
  ByteView key;
  if (i > 0 && page.key(i, key)) {
    out.low = key;
    out.has_low = true;
  }
  if (i + 1 < page.count && page.key(i + 1, key)) {
    out.high = key;
    out.has_high = true;
  }
  return out;
}

bolt::KeyBounds UntrustedPages::around(const bolt::PageRef& branch, std::uint32_t i,
                                       const bolt::KeyBounds& bounds) const {
  bolt::KeyBounds out = bounds;
  bolt::PageRef neighbour;
  ByteView key;
  if (i + 1 < branch.count && view_.load(branch.child(i + 1), neighbour) && neighbour.count > 0 &&
      neighbour.key(0, key) && !key.empty() && in_bounds(key, bounds)) {
    out.high = key;
    out.has_high = true;
  }
  return out;
}

std::uint64_t UntrustedPages::pages_of(const bolt::PageRef& page) const {
  std::uint64_t end = page.element_at(page.count);
  for (std::uint32_t i = 0; i < page.count; ++i) {
    bolt::KeyValue kv;
    if (page.leaf ? !page.pair(i, kv) : !page.key(i, kv.key)) continue;
    const ByteView last = page.leaf ? kv.value : kv.key;
    end = std::max(end, static_cast<std::uint64_t>(last.data() + last.size() - page.data));
  }
  const std::uint64_t filled = (end + image_.page_size() - 1) / image_.page_size();
  return std::min(filled, std::uint64_t{page.overflow()} + 1);
}

bool UntrustedPages::as_branch(std::uint64_t id, bolt::PageRef& out) const {
  const auto loose = read_branch_loosely(image_, id);
  if (loose) out = *loose;
  return loose || (view_.load(id, out) && !out.leaf);
}

}  // namespace truss::bolttool
