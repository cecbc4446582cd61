#include "volume_reserve.h"

#include <algorithm>

namespace truss::recovery {
namespace {

/// Each release frees this much more than the write needs, for the file system's metadata.
constexpr std::uint64_t kReleaseSlackBytes = 256 << 10;

}  // namespace

Result<server::DiskUsage> VolumeReserve::usage(const std::string& dir) {
  const std::lock_guard lock(mutex_);
  auto usage = measure(dir);
  if (usage && allocation_denied_) usage->free_bytes = 0;
  return usage;
}

Result<server::DiskUsage> VolumeReserve::measure(const std::string& dir) const {
  TRUSS_ASSIGN(const VolumeSpace space, volumes_.space(dir));
  std::uint64_t allocated = 0;
  if (file_) {
    TRUSS_ASSIGN(allocated, file_->allocated_bytes());
  }
  return server::DiskUsage{space.size_bytes, space.free_bytes, std::min(allocated, size_bytes_),
                           missing_segment_bytes_};
}

void VolumeReserve::hold(const std::string& dir, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  target_bytes_ = bytes;
  allocation_denied_ = false;
  if (size_bytes_ > bytes) shrink_to(bytes);
  if (size_bytes_ >= bytes) return;
  const std::uint64_t left_free = bytes / 8;  // The reserve must not fill the volume itself.
  const auto usage = measure(dir);
  if (!usage || usage->free_bytes <= left_free) return;
  const auto grown = grow_by(dir, std::min(bytes - size_bytes_, usage->free_bytes - left_free));
  allocation_denied_ = !grown && is_out_of_space(grown.error());
  if (allocation_denied_ && file_) shrink_to(size_bytes_);  // Free a partial allocation.
}

Result<> VolumeReserve::grow_by(const std::string& dir, std::uint64_t bytes) {
  if (!file_) {
    TRUSS_ASSIGN(file_, volumes_.create_reserve_file(dir));
  }
  TRUSS_TRY(file_->allocate(size_bytes_, bytes));
  size_bytes_ += bytes;
  return {};
}

bool VolumeReserve::shrink_to(std::uint64_t bytes) {
  if (!file_->truncate(bytes)) return false;
  size_bytes_ = bytes;
  return true;
}

bool VolumeReserve::release(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  return size_bytes_ > 0 &&
         shrink_to(size_bytes_ - std::min(size_bytes_, bytes + kReleaseSlackBytes));
}

bool VolumeReserve::segment_fits(const std::string& dir, std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  const auto usage = measure(dir);
  return !usage ||
         usage->free_bytes + usage->held_bytes >= bytes + std::min(target_bytes_, bytes) / 4;
}

void VolumeReserve::set_missing_segment(std::uint64_t bytes) {
  const std::lock_guard lock(mutex_);
  missing_segment_bytes_ = bytes;
}

}  // namespace truss::recovery
