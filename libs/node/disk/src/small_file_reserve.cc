#include "small_file_reserve.h"

namespace truss::disk {
namespace {

constexpr std::size_t kReserveFiles = 4;
/// The reserve must not be the reason why the member runs out of inodes.
constexpr std::uint64_t kInodesLeftFree = 8;

}  // namespace

void SmallFileReserve::hold(const std::string& dir, std::uint64_t bytes,
                            std::uint64_t leave_free_bytes) {
  const std::lock_guard lock(mutex_);
  file_bytes_ = bytes / kReserveFiles;
  if (bytes == 0) files_.clear();
  count_missing();
  while (missing_bytes_ > 0 && !unsupported_ && add(dir, file_bytes_, leave_free_bytes)) {
    count_missing();
  }
}

/// Adds one file of `bytes`. Returns false if space or inodes are short, or the allocation fails.
bool SmallFileReserve::add(const std::string& dir, std::uint64_t bytes,
                           std::uint64_t leave_free_bytes) {
  const auto space = volumes_.space(dir);
  if (!space || space->free_bytes < bytes + leave_free_bytes) return false;
  if (space->free_inodes <= kInodesLeftFree) return false;
  auto file = volumes_.create_unnamed(dir);
  if (!file) return false;
  const Result<> allocated = (*file)->allocate(0, bytes);
  if (allocated) files_.push_back(*std::move(file));
  unsupported_ = !allocated && allocated.error().code == Code::kUnimplemented;
  return allocated.has_value();
}

bool SmallFileReserve::release() {
  const std::lock_guard lock(mutex_);
  if (files_.empty()) return false;
  files_.pop_back();
  count_missing();
  return true;
}

void SmallFileReserve::count_missing() {
  missing_bytes_ = (kReserveFiles - files_.size()) * file_bytes_;
}

}  // namespace truss::disk
