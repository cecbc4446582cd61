#include "truss/common/memory_ceiling.h"

#include <unistd.h>

#include <chrono>
#include <fstream>

namespace truss {
namespace {

constexpr Duration kSampleInterval = std::chrono::milliseconds(100);

std::uint64_t less(std::uint64_t a, std::uint64_t b) { return a > b ? a - b : 0; }

}  // namespace

std::uint64_t MemoryCeiling::room() {
  look();
  return less(limit_, rest_.load(std::memory_order_relaxed) + shared_bytes_in_use());
}

/// Samples the memory use. One thread takes the sample while the others use the previous value.
void MemoryCeiling::look() {
  const std::unique_lock lock(mutex_, std::try_to_lock);
  const MonoTime now = clock_.now();
  if (!lock || now < next_look_) return;
  next_look_ = now + kSampleInterval;
  rest_.store(less(held_(), shared_bytes_in_use()), std::memory_order_relaxed);
}

std::uint64_t anonymous_memory() {
  std::ifstream in("/proc/self/statm");
  std::uint64_t size = 0;
  std::uint64_t resident = 0;
  std::uint64_t shared = 0;
  in >> size >> resident >> shared;
  return in ? less(resident, shared) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE)) : 0;
}

}  // namespace truss
