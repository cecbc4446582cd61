#include <cstdint>
#include <cstdlib>

#include "checkpoint/loaded_index.h"
#include "truss/common/crc32c.h"

// The input is a checkpoint segment without its checksum. Decoding it and merging its records must
// end in an index or an error.
extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace truss;
  using namespace truss::mvcc;
  std::string bytes(reinterpret_cast<const char*>(data), size);
  (void)SegmentReader::open(bytes);
  bytes.resize(size + sizeof(std::uint32_t));
  store_le(bytes.data() + size, crc32c(ByteView(bytes).substr(0, size)));
  LoadedIndex index;
  std::vector<std::unique_ptr<SegmentReader>> segments;
  for (std::size_t half = 0; half < 2; ++half) {
    auto segment = SegmentReader::open(bytes);
    if (!segment) return 0;
    index.catalog.add(half + 1, bytes.size(), (*segment)->leaves());
    for (std::size_t leaf = half; leaf < (*segment)->leaves().size(); leaf += 2)
      (*segment)->select(leaf);
    segments.push_back(*std::move(segment));
  }
  (void)index.catalog.prune();
  if (index.merge(segments) && index.leases.size() > index.keys.size()) std::abort();
  return 0;
}
