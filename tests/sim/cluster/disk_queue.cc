#include "disk_queue.h"

#include <algorithm>

namespace truss::simulator {
namespace {

constexpr std::uint64_t kCachePageBytes = 4096;
constexpr std::uint64_t kLargestOperationBytes = 256 << 10;

}  // namespace

void DiskQueue::observe(const testing::SimOp& op) {
  using enum testing::OpKind;
  if (speed_.iops == 0) return;
  if (op.kind == kWrite) {
    std::uint64_t& end = unsynced_[op.path][op.offset - op.offset % kCachePageBytes];
    end = std::max(end, op.offset + op.length);
  } else if (op.kind == kSyncDir) {
    charge(kCachePageBytes);
  } else if (op.kind == kRemove) {
    unsynced_.erase(op.path);
  } else if (is_sync(op.kind) || op.kind == kRename) {
    if (const auto file = unsynced_.extract(op.path)) write_back(file.mapped());
  }
}

void DiskQueue::write_back(const Extents& extents) {
  for (auto next = extents.begin(); next != extents.end();) {
    const std::uint64_t begin = next->first;
    std::uint64_t end = begin;
    for (; next != extents.end() && next->first <= end; ++next) end = std::max(end, next->second);
    charge(end - begin);
  }
}

void DiskQueue::charge(std::uint64_t bytes) {
  const std::int64_t operations = (bytes + kLargestOperationBytes - 1) / kLargestOperationBytes;
  operations_done_ = std::max(operations_done_, clock_.now()) +
                     Duration(std::chrono::seconds(operations)) / speed_.iops;
  bytes_done_ = std::max(bytes_done_, clock_.now()) +
                Duration(std::chrono::microseconds(bytes)) / speed_.megabytes_per_second;
}

Duration DiskQueue::backlog() const {
  return std::max({operations_done_, bytes_done_, clock_.now()}) - clock_.now();
}

}  // namespace truss::simulator
