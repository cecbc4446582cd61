#include "checkpoint/catalog.h"

#include <algorithm>

#include "truss/common/parse_number.h"
#include "truss/mvcc/checkpoint.h"

/// The checkpoint is a saved copy of the key index. It consists of segment files. Each segment
/// describes some leaf pages of the bucket `key`, by storing their records without the values. The
/// catalog maps each leaf to its Place in a segment. A walk of the database's tree calls use() for
/// each leaf, which counts how much of each segment is still current.
namespace truss::mvcc {

std::string checkpoint_marker(const std::string& dir) { return join_path(dir, "valid.index"); }

std::string checkpoint_segment_path(const std::string& dir, std::uint64_t number) {
  return join_path(dir, std::to_string(number) + ".index");
}

Result<std::vector<std::uint64_t>> list_checkpoint_segments(FileSystem& fs,
                                                            const std::string& dir) {
  TRUSS_ASSIGN(const auto names, fs.list(dir));
  std::vector<std::uint64_t> numbers;
  for (const std::string& name : names) {
    // The limit is 31 bits, so that later numbers still fit in Place::segment.
    const std::int32_t parsed = leading_number<std::int32_t>(name).value_or(0);
    const auto number = static_cast<std::uint64_t>(parsed);
    if (parsed > 0 && join_path(dir, name) == checkpoint_segment_path(dir, number))
      numbers.push_back(number);
  }
  std::ranges::sort(numbers, std::greater());
  return numbers;
}

void SegmentCatalog::add(std::uint64_t segment, std::uint64_t file_bytes,
                         std::span<const SegmentLeaf> leaves) {
  Place place{static_cast<std::uint32_t>(segment)};
  std::uint64_t pages = 0;
  for (const SegmentLeaf& leaf : leaves) {
    place.pages = static_cast<std::uint32_t>(leaf.pages);
    leaves_.try_emplace(key_of(leaf.name), place);
    pages += leaf.pages;
    ++place.leaf;
  }
  segments_[segment] = {file_bytes, pages, pages};
}

std::uint64_t SegmentCatalog::file_bytes() const {
  std::uint64_t total = 0;
  for (const auto& [number, usage] : segments_) total += usage.file_bytes;
  return total;
}

void SegmentCatalog::begin_walk() {
  for (auto& [number, usage] : segments_) usage.used_pages = 0;
}

const SegmentCatalog::Place* SegmentCatalog::use(const bolt::LeafName& name) {
  const auto found = leaves_.find(key_of(name));
  if (found == leaves_.end()) return nullptr;
  segments_.at(found->second.segment).used_pages += found->second.pages;
  return &found->second;
}

/// Forgets the segments that are less than half used, and the small ones if there are many. A
/// forgotten leaf that the tree still uses must be read again for a new segment.
/// Because of that cost, a segment is small only if both its file and its share of the pages are.
std::uint64_t SegmentCatalog::prune() {
  constexpr std::uint64_t kSmallFileBytes = 512 << 10;
  constexpr std::uint64_t kSmallShare = 512;  // A small segment has under 1/512 of the used pages.
  constexpr std::ptrdiff_t kManySmall = 16;
  std::uint64_t total = 0;
  for (const auto& [number, usage] : segments_) total += usage.used_pages;
  const auto is_small = [total](const auto& segment) {
    return segment.second.file_bytes < kSmallFileBytes &&
           segment.second.used_pages < total / kSmallShare;
  };
  const bool merges = std::ranges::count_if(segments_, is_small) >= kManySmall;
  std::uint64_t lost_pages = 0;
  const std::size_t forgotten = std::erase_if(segments_, [&](const auto& segment) {
    const Usage& usage = segment.second;
    const bool forgets = 2 * usage.used_pages < usage.pages || (merges && is_small(segment));
    if (forgets) lost_pages += usage.used_pages;
    return forgets;
  });
  if (forgotten > 0)
    absl::erase_if(leaves_, [this](const auto& leaf) { return !contains(leaf.second.segment); });
  return lost_pages;
}

}  // namespace truss::mvcc
