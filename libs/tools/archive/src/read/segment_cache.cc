#include "read/segment_cache.h"

#include <algorithm>

#include "format/object.h"
#include "truss/common/executor.h"

namespace truss::archive {

Result<std::string> SegmentCache::read(const std::string& name, std::uint64_t offset,
                                       std::uint64_t size) {
  const auto id = parse_object_name(last_.timeline, name.substr(name.find('/') + 1));
  if (!remote() || !id || *id > last_ || offset != 0 || size != ObjectReader::kPieceBytes)
    return store_.read(name, offset, size);
  if (id->number > fetched_) TRUSS_TRY(fetch_from(id->number));
  const auto place = places_.find(id->number);
  if (place == places_.end()) return store_.read(name, offset, size);
  std::string bytes(place->second.size, '\0');
  TRUSS_TRY(file_->pread(bytes, place->second.offset));
  return bytes;
}

Result<> SegmentCache::fetch_from(std::uint64_t first) {
  constexpr std::uint64_t kAtOnce = 16;
  if (!file_) {
    TRUSS_ASSIGN(file_, host_.scratch_file());
  }
  if (reading_ == Reading::kOnce) {
    places_.clear();
    file_bytes_ = 0;
  }
  fetched_ = std::min(first + kAtOnce - 1, last_.number);
  std::vector<Result<std::string>> pieces(fetched_ - first + 1);
  std::vector<Thread> threads;
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    threads.emplace_back("segment", [&, i] {
      pieces[i] =
          store_.read(ObjectId{last_.timeline, first + i}.name(), 0, ObjectReader::kPieceBytes);
    });
  }
  for (Thread& thread : threads) thread.join();
  for (std::size_t i = 0; i < pieces.size(); ++i) {
    if (!pieces[i]) continue;  // asked for again if it is needed
    TRUSS_TRY(file_->pwrite(*pieces[i], file_bytes_));
    places_[first + i] = {file_bytes_, pieces[i]->size()};
    file_bytes_ += pieces[i]->size();
  }
  return {};
}

}  // namespace truss::archive
