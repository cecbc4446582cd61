#include "read/segment_cache.h"

#include <algorithm>

#include "format/object.h"
#include "truss/common/executor.h"

namespace truss::archive {

Result<std::string> SegmentCache::read(const std::string& name, std::uint64_t offset,
                                       std::uint64_t size) {
  const auto id = parse_object_name(last_.timeline, name.substr(name.find('/') + 1));
  // Only an ObjectReader's first read of a remote segment is cached.
  if (!remote() || !id || *id > last_ || offset != 0 || size != ObjectReader::kChunkBytes)
    return store_.read(name, offset, size);
  if (id->number > fetched_) TRUSS_TRY(fetch_from(id->number));
  const auto extent = extents_.find(id->number);
  if (extent == extents_.end()) return store_.read(name, offset, size);
  std::string bytes(extent->second.size, '\0');
  TRUSS_TRY(file_->pread(bytes, extent->second.offset));
  return bytes;
}

Result<> SegmentCache::fetch_from(std::uint64_t first) {
  constexpr std::uint64_t kParallelReads = 16;
  if (!file_) {
    TRUSS_ASSIGN(file_, host_.scratch_file());
  }
  if (reading_ == Reading::kOnce) {
    extents_.clear();
    file_bytes_ = 0;
  }
  fetched_ = std::min(first + kParallelReads - 1, last_.number);
  std::vector<Result<std::string>> chunks(fetched_ - first + 1);
  std::vector<Thread> threads;
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    threads.emplace_back("segment", [&, i] {
      chunks[i] =
          store_.read(ObjectId{last_.timeline, first + i}.name(), 0, ObjectReader::kChunkBytes);
    });
  }
  for (Thread& thread : threads) thread.join();
  for (std::size_t i = 0; i < chunks.size(); ++i) {
    if (!chunks[i]) continue;  // read() tries again if the segment is needed.
    TRUSS_TRY(file_->pwrite(*chunks[i], file_bytes_));
    extents_[first + i] = {file_bytes_, chunks[i]->size()};
    file_bytes_ += chunks[i]->size();
  }
  return {};
}

}  // namespace truss::archive
