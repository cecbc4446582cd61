#include "snapshots.h"

#include <algorithm>

#include "truss/bolt/meta_pages.h"
#include "truss/snap/image.h"

namespace truss::boltctl {

Result<> seal(File& image) {
  constexpr std::size_t kChunkBytes = 1 << 20;
  TRUSS_ASSIGN(const std::string head, bolt::read_head(image));
  TRUSS_ASSIGN(const auto choice, bolt::choose_meta(head, "the salvaged file"));
  const std::uint64_t size = choice.meta.high_water * choice.meta.page_size;
  TRUSS_TRY(image.truncate(size));
  snap::ImageHasher hasher;
  std::string chunk(kChunkBytes, '\0');
  for (std::uint64_t at = 0; at < size;) {
    TRUSS_ASSIGN(const std::size_t got, image.pread(chunk, at));
    if (got == 0)
      return fail(Code::kCorruption,
                  "the salvaged file shrank while its SHA-256 hash was being computed");
    hasher.update(ByteView(chunk).substr(0, got));
    at += got;
  }
  const snap::ImageHash hash = hasher.finish();
  return image.pwrite({hash.data(), hash.size()}, size);
}

}  // namespace truss::boltctl
