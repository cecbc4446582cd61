#include "snapshots/paced_read_ahead.h"

#include <algorithm>
#include <array>

namespace truss::server {
namespace {

/// The first steps are single operations, which the smallest disks can spare. Larger steps save
/// round trips, so they grow by one operation for each kBytesPerLargerStep.
constexpr std::uint64_t kBytesPerLargerStep = 128 << 20;
constexpr std::uint64_t kMaxOperationsPerStep = 8;

}  // namespace

std::uint64_t PacedReadAhead::bytes_from_disk() const {
  return process_.thread_io().value_or(ThreadIo()).bytes_read;
}

void PacedReadAhead::prepare(File& file, std::uint64_t end, std::uint64_t size) {
  if (end <= loaded_) return;
  const std::uint64_t operations =
      std::min(1 + disk_bytes_ / kBytesPerLargerStep, kMaxOperationsPerStep);
  const std::uint64_t from = loaded_;
  loaded_ = std::min(size, std::max(end, from + operations * mvcc::IoBudget::kOperationBytes));
  const MonoTime start = clock_.now();
  const std::uint64_t before = bytes_from_disk();
  for (std::uint64_t at = from; at < loaded_; at += mvcc::IoBudget::kOperationBytes)
    file.read_ahead(at, std::min(mvcc::IoBudget::kOperationBytes, loaded_ - at));
  // This waits for the disk. The reader will see any error.
  std::array<char, 1> last{};
  (void)file.pread(last, loaded_ - 1);
  const std::uint64_t bytes = bytes_from_disk() - before;
  if (bytes == 0) return;
  disk_bytes_ += bytes;
  next_step_ = budget_.charge(mvcc::IoBudget::Priority::kPrompt, {1, bytes}, start, clock_.now());
}

}  // namespace truss::server
