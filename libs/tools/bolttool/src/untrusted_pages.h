#pragma once

#include <cstdint>

#include "truss/bolt/walk.h"
#include "truss/bolttool/image.h"

namespace truss::bolttool {

/// Returns true if `key` is within the bounds `b`.
bool in_bounds(ByteView key, const bolt::KeyBounds& b);
/// Returns the key bounds of child `i` of a branch page whose own bounds are `bounds`.
bolt::KeyBounds bounds_below(const bolt::PageRef& page, std::uint32_t i,
                             const bolt::KeyBounds& bounds);
/// Returns key `i` of a page, or an empty view if that key is absent or unreadable.
ByteView key_at(const bolt::PageRef& page, std::uint32_t i);
/// Returns the root page of the bucket stored in `kv`, or 0 if `kv` is an inline bucket or a plain
/// value.
std::uint64_t root_of(const bolt::KeyValue& kv);

/// Validating access to all pages of a corrupt file, including those past the high-water mark.
class UntrustedPages {
 public:
  explicit UntrustedPages(const Image& image) : image_(image), view_(image.view()) {
    view_.page_limit = image.file_pages();
  }
  const Image& image() const { return image_; }
  const bolt::View& view() const { return view_; }

  /// Loads page `id` into `page`. Returns true if its header and elements are valid and its keys
  /// are sorted and within `bounds`.
  bool load_valid(std::uint64_t id, const bolt::KeyBounds& bounds, bolt::PageRef& page) const;
  /// Loads page `id` into `out`. Returns true if it can be read as a branch page, even a corrupt
  /// one.
  bool as_branch(std::uint64_t id, bolt::PageRef& out) const;
  /// Returns the key bounds of child `i` without trusting the keys in `branch`: `bounds`, limited
  /// above by the first key of the child's right sibling.
  bolt::KeyBounds around(const bolt::PageRef& branch, std::uint32_t i,
                         const bolt::KeyBounds& bounds) const;
  /// Returns the number of pages that the elements of `page` occupy. The header's overflow count is
  /// only an upper limit, because a corrupt count would hide the pages that follow.
  std::uint64_t pages_of(const bolt::PageRef& page) const;

 private:
  const Image& image_;
  bolt::View view_;
};

}  // namespace truss::bolttool
