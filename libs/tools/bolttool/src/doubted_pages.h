#pragma once

#include <cstdint>

#include "truss/bolt/walk.h"
#include "truss/bolttool/image.h"

namespace truss::bolttool {

bool in_bounds(ByteView key, const bolt::KeyBounds& b);
/// Bounds of child `i` of a branch that has `bounds`.
bolt::KeyBounds bounds_below(const bolt::PageRef& page, std::uint32_t i,
                             const bolt::KeyBounds& bounds);
/// Key `i` of a page; empty if it has none there.
ByteView key_at(const bolt::PageRef& page, std::uint32_t i);
/// Root page of the bucket in an element; 0 for an inline one, and for what is no bucket.
std::uint64_t root_of(const bolt::KeyValue& kv);

/// All pages of a damaged file, also those past the high-water mark.
class DoubtedPages {
 public:
  explicit DoubtedPages(const Image& image) : image_(image), whole_(image.view()) {
    whole_.page_limit = image.file_pages();
  }
  const Image& image() const { return image_; }
  const bolt::View& view() const { return whole_; }

  /// A page whose header and elements all hold, with keys in order and in bounds.
  bool sound(std::uint64_t id, const bolt::KeyBounds& bounds, bolt::PageRef& page) const;
  /// A page that can be read as a branch, sound or not.
  bool as_branch(std::uint64_t id, bolt::PageRef& out) const;
  /// Bounds of child `i` by those of its branch and the first key that its right neighbour has.
  bolt::KeyBounds around(const bolt::PageRef& branch, std::uint32_t i,
                         const bolt::KeyBounds& bounds) const;
  /// How many pages its elements fill: a header that claims more would hide its neighbours.
  std::uint64_t pages_of(const bolt::PageRef& page) const;

 private:
  const Image& image_;
  bolt::View whole_;
};

}  // namespace truss::bolttool
