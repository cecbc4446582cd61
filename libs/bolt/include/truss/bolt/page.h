#pragma once

#include <memory>
#include <optional>
#include <string>

#include "truss/bolt/bolt.h"
#include "truss/bolt/format.h"
#include "truss/common/coding.h"

namespace truss::bolt {

/// Prefetches the cache line at `address`, which need not be valid.
inline void prefetch_line(const void* address) {
  __builtin_prefetch(address);
  asm volatile("");  // GCC removes calls of a function that only prefetches.
}

inline void prefetch_bytes(const void* start, std::uint64_t bytes) {
  for (std::uint64_t at = 0; at < bytes; at += 64)
    prefetch_line(static_cast<const char*>(start) + at);
}

/// Order of keys, as ByteView's own; the first eight bytes decide most comparisons without a call.
inline int compare_keys(ByteView a, ByteView b) {
  if (a.size() >= 8 && b.size() >= 8) [[likely]] {
    const std::uint64_t x = load_be64(a.data());
    const std::uint64_t y = load_be64(b.data());
    if (x != y) return x < y ? -1 : 1;
  }
  return a.compare(b);
}

/// What a page's parent says that its CRC-32C is. It is absent in a state without checksums.
using PageChecksum = std::optional<std::uint32_t>;

/// The checksum of a bucket's root page, from the bucket's `value` in a state with checksums.
inline std::uint32_t root_checksum_of(ByteView value) {
  if (value.size() < kBucketHeaderBytes + kChecksumBytes) return 0;
  return load_le<std::uint32_t>(value.data() + kBucketHeaderBytes);
}

/// A leaf or branch page in the mapped file, or an inline bucket's page inside a value. The bytes
/// are not trusted: each accessor checks what it reads against `bytes` and returns false on a lie.
struct PageRef {
  const char* data = nullptr;
  std::uint64_t bytes = 0;  ///< header to the end of the last overflow page
  std::uint32_t count = 0;
  bool leaf = false;

  /// Reads a header at `p` with room for `size` bytes. False unless it is a sound leaf or branch
  /// header whose element array fits (the caller sets `bytes` smaller for a page with overflow).
  bool read_header(const char* p, std::uint64_t size) {
    if (size < kHeaderBytes) return false;
    const auto flags = load_le<std::uint16_t>(p + 8);
    if (flags != kLeafFlag && flags != kBranchFlag) return false;
    data = p;
    bytes = size;
    count = load_le<std::uint16_t>(p + 10);
    leaf = flags == kLeafFlag;
    return kHeaderBytes + kElementBytes * count <= size && (leaf || count > 0);
  }
  std::uint64_t id() const { return load_le<std::uint64_t>(data); }
  std::uint32_t overflow() const { return load_le<std::uint32_t>(data + 12); }
  std::uint64_t element_at(std::uint32_t i) const { return kHeaderBytes + kElementBytes * i; }

  bool key(std::uint32_t i, ByteView& out) const {
    const std::uint64_t at = element_at(i);
    const char* e = data + at + (leaf ? 4 : 0);
    const std::uint64_t start = at + load_le<std::uint32_t>(e);
    const std::uint64_t size = load_le<std::uint32_t>(e + 4);
    if (start + size > bytes) [[unlikely]]
      return false;
    out = ByteView(data + start, size);
    return true;
  }
  /// Leaf pages only.
  [[gnu::always_inline]] bool pair(std::uint32_t i, KeyValue& out) const {
    const std::uint64_t at = element_at(i);
    const char* e = data + at;
    const std::uint64_t start = at + load_le<std::uint32_t>(e + 4);
    const std::uint64_t key_size = load_le<std::uint32_t>(e + 8);
    const std::uint64_t value_size = load_le<std::uint32_t>(e + 12);
    if (start + key_size + value_size > bytes) [[unlikely]]
      return false;
    out.key = ByteView(data + start, key_size);
    out.value = ByteView(data + start + key_size, value_size);
    out.is_bucket = (load_le<std::uint32_t>(e) & kBucketElement) != 0;
    return true;
  }
  /// Branch pages only.
  std::uint64_t child(std::uint32_t i) const {
    return load_le<std::uint64_t>(data + element_at(i) + 8);
  }
  /// Entry `i` of the checksum table: the checksum of a branch's child, or of a leaf's record. It
  /// is meaningless in a page without a table.
  std::uint32_t checksum(std::uint32_t i) const {
    return load_le<std::uint32_t>(data + bytes - kTrailerBytes - kChecksumBytes * (count - i));
  }
  /// Whether the page has the checksum `expected`. If that is absent, only a page trailer that
  /// contradicts the page makes it false.
  bool matches(PageChecksum expected) const;
  /// Whether `pair`, which is element `i` of this leaf, has a correct entry in the checksum table.
  bool record_matches(std::uint32_t i, const KeyValue& pair) const;
  /// Whether the page ends with a trailer, correct or not.
  bool has_trailer() const;
  /// Last element with key <= `target`, or the first. False with the index of a lying element.
  bool child_index(ByteView target, std::uint32_t& out) const {
    bool exact = false;
    if (!lower_bound(target, out, exact)) [[unlikely]]
      return false;
    if (!exact && out > 0) --out;
    return true;
  }
  /// First element with key >= `target`, `count` if none; `exact` if equal. False with the index
  /// of a lying element.
  bool lower_bound(ByteView target, std::uint32_t& out, bool& exact) const {
    std::uint32_t low = 0, high = count;
    exact = false;
    bool narrowed = target.size() < 8;
    while (low < high) {
      if (!narrowed && high - low <= kSideBySide) {
        narrow(load_be64(target.data()), low, high);
        narrowed = true;
        continue;
      }
      const std::uint32_t middle = (low + high) / 2;
      ByteView k;
      if (!key(middle, k)) [[unlikely]] {
        out = middle;
        return false;
      }
      const int order = compare_keys(k, target);
      if (order == 0) {
        out = middle;
        exact = true;
        return true;
      }
      if (order < 0) {
        low = middle + 1;
      } else {
        high = middle;
      }
    }
    out = low;
    return true;
  }

 private:
  /// So many keys are looked at without waiting for one another.
  static constexpr std::uint32_t kSideBySide = 16;

  /// Leaves of [low, high) the elements whose keys begin with the eight bytes `prefix`; if there
  /// are none, the place for them. No branch depends on a key, so their memory is fetched all at
  /// once. Changes nothing if a key is short or lies.
  void narrow(std::uint64_t prefix, std::uint32_t& low, std::uint32_t& high) const {
    std::uint32_t below = 0, not_above = 0;
    bool sound = true;
    for (std::uint32_t i = low; i < high; ++i) {
      const std::uint64_t at = element_at(i);
      const char* e = data + at + (leaf ? 4 : 0);
      const std::uint64_t start = at + load_le<std::uint32_t>(e);
      const std::uint64_t size = load_le<std::uint32_t>(e + 4);
      const bool fits = size >= 8 && start + size <= bytes;
      sound &= fits;
      const std::uint64_t k = load_be64(data + (fits ? start : 0));
      below += k < prefix ? 1 : 0;
      not_above += k <= prefix ? 1 : 0;
    }
    if (!sound) [[unlikely]]
      return;
    high = low + not_above;
    low += below;
  }
};

/// What one transaction sees of the file: a mapping kept alive, and the pages it may touch.
struct View {
  std::shared_ptr<Mapping> map;
  const char* base = nullptr;
  std::uint64_t page_size = 0;
  std::uint64_t page_limit = 0;  ///< pages below it lie inside mapping, file and high-water mark
  const std::string* path = nullptr;
  bool low_memory = false;  ///< see Options::low_memory
  bool checksums = false;   ///< the state has checksums; only the views of transactions set this

  /// The leaf or branch page `id`. False on a lie; explain(id) then says which.
  bool load(std::uint64_t id, PageRef& out) const {
    if (id < kFirstDataPage || id >= page_limit) [[unlikely]]
      return false;
    const char* p = base + id * page_size;
    prefetch(p);
    prefetch_line(p + page_size - 1);  // the trailer
    const std::uint64_t overflow = load_le<std::uint32_t>(p + 12);
    if (load_le<std::uint64_t>(p) != id || overflow >= page_limit - id) [[unlikely]]
      return false;
    return out.read_header(p, (overflow + 1) * page_size);
  }
  /// The same, but also false if the page does not match `expected`.
  bool load(std::uint64_t id, PageChecksum expected, PageRef& out) const {
    return load(id, out) && out.matches(expected);
  }
  /// Has header and first elements of a page come into the cache. A hint only.
  static void prefetch(const char* page) {
    for (int line = 1; line < 8; ++line) prefetch_line(page + 64 * line);
  }
  void prefetch(std::uint64_t id) const {
    if (id >= page_limit) return;
    prefetch_line(base + id * page_size);
    prefetch(base + id * page_size);
  }
  /// The inline page in the value of a bucket element. False on a lie.
  static bool load_inline(ByteView value, PageRef& out) {
    if (value.size() < kBucketHeaderBytes) return false;
    return out.read_header(value.data() + kBucketHeaderBytes, value.size() - kBucketHeaderBytes) &&
           out.leaf;
  }

  /// kCorruption saying why load(id) failed.
  Error explain(std::uint64_t id) const;
  /// The same for a copy of the page at `p`. Invariant: `id` is a data page below page_limit.
  Error explain(std::uint64_t id, const char* p) const;
  /// kCorruption at the start of page `id`.
  Error corrupt_page(std::uint64_t id, const std::string& what) const;
  /// kCorruption for element `i` of a page, whose key or value leaves the page.
  Error explain_element(const PageRef& page, std::uint32_t i) const;
  /// kCorruption at a place in the mapping: `bolt FILE: page 7 at offset 28672: WHAT`.
  Error corrupt(const char* at, const std::string& what) const;
  /// The place alone: `page 7 at offset 28672`.
  std::string where(const char* at) const;
};

/// Returns the committed pages that `tx` began with, for walks over them (walk.h).
const View& view_of(const Tx& tx);

}  // namespace truss::bolt
