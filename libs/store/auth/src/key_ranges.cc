#include "key_ranges.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "key_order.h"

/// `ranges_` holds the granted keys as ranges [first, last), which merge() makes sorted and
/// disjoint. An empty `last` means unbounded, and ends_before() is a less-than that treats it so.
namespace truss::auth {

void KeyRanges::add(const schema::Permission& permission) {
  std::string last = end_of(permission.key, permission.range_end);
  tree_.add(permission.key, last);
  if (permission.key.empty() || !ends_before(permission.key, last)) return;
  ranges_.push_back({permission.key, std::move(last)});
}

void KeyRanges::merge() {
  std::sort(ranges_.begin(), ranges_.end(),
            [](const Range& a, const Range& b) { return a.first < b.first; });
  std::vector<Range> merged;
  for (Range& range : ranges_) {
    if (merged.empty() || ends_before(merged.back().last, range.first)) {
      merged.push_back(std::move(range));
    } else if (ends_before(merged.back().last, range.last)) {
      merged.back().last = std::move(range.last);
    }
  }
  ranges_ = std::move(merged);
}

std::optional<ByteView> KeyRanges::end_of_range(ByteView key) const {
  if (key.empty()) return std::nullopt;
  auto after = std::upper_bound(ranges_.begin(), ranges_.end(), key,
                                [](ByteView k, const Range& range) { return k < range.first; });
  if (after == ranges_.begin()) return std::nullopt;
  const Range& range = *std::prev(after);
  if (!ends_before(key, range.last)) return std::nullopt;
  return range.last;
}

bool KeyRanges::contains(ByteView key, ByteView range_end) const {
  const std::optional<ByteView> last = end_of_range(key);
  if (!last) return false;
  if (range_end.empty()) return true;
  if (range_end == kFromKey) return last->empty();
  // For an empty or inverted query, etcd's result depends on the shape of its interval tree, which
  // `tree_` reproduces.
  return range_end <= key ? tree_.meets(key, range_end) : !ends_before(*last, range_end);
}

}  // namespace truss::auth
