#include "snapshots.h"

#include <algorithm>

#include "truss/bolt/meta_pages.h"
#include "truss/bolt/unused_space.h"
#include "truss/snap/image.h"

namespace truss::boltctl {

Result<> seal(File& image) {
  TRUSS_ASSIGN(const std::string head, bolt::read_head(image));
  TRUSS_ASSIGN(const auto choice, bolt::choose_meta(head, "the salvaged file"));
  const std::uint64_t size = choice.meta.high_water * choice.meta.page_size;
  TRUSS_TRY(image.truncate(size));
  // A compaction among the replayed WAL entries may have left deleted data in free pages.
  const Result<bool> erased = bolt::erase_unused_space(image, "the salvaged file");
  if (!erased && erased.error().code != Code::kCorruption) return Unexpected(erased.error());
  return snap::write_image_hash(image, size).map([](const snap::ImageHash&) {});
}

}  // namespace truss::boltctl
