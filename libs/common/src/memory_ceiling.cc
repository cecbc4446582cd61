#include "truss/common/memory_ceiling.h"

#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string_view>

namespace truss {
namespace {

constexpr Duration kSampleInterval = std::chrono::milliseconds(100);

std::uint64_t saturating_minus(std::uint64_t a, std::uint64_t b) { return a > b ? a - b : 0; }

/// Adds up the values, in KiB, that follow each occurrence of `label`. Returns bytes.
std::uint64_t sum_of_field(const std::string& text, std::string_view label) {
  std::uint64_t kib = 0;
  for (auto at = text.find(label); at != std::string::npos; at = text.find(label, at + 1))
    kib += std::strtoull(text.c_str() + at + label.size(), nullptr, 10);
  return kib << 10;
}

std::string read_proc_file(const char* path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

}  // namespace

/// The use is the exact size of the SharedBytes buffers, plus a sample of all other memory
/// (`rest_`).
std::uint64_t MemoryCeiling::room() {
  look();
  return saturating_minus(limit_, rest_.load(std::memory_order_relaxed) + shared_bytes_in_use());
}

/// Samples the memory use. One thread takes the sample while the others use the previous value.
void MemoryCeiling::look() {
  const std::unique_lock lock(mutex_, std::try_to_lock);
  const MonoTime now = clock_.now();
  if (!lock || now < next_look_) return;
  next_look_ = now + kSampleInterval;
  rest_.store(saturating_minus(held_(), shared_bytes_in_use()), std::memory_order_relaxed);
}

std::uint64_t MemoryMeter::anonymous_bytes() {
  std::istringstream statm(read_("/proc/self/statm"));
  std::uint64_t size = 0;
  std::uint64_t resident = 0;
  std::uint64_t shared = 0;
  if (!(statm >> size >> resident >> shared)) return 0;
  if (shared == 0) return sandboxed_bytes();  // On Linux, the program's own code is shared.
  return saturating_minus(resident, shared) * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE));
}

/// For gVisor, whose `statm` reports no shared pages. `meminfo` covers the whole sandbox, so the
/// memory that is not this process's is subtracted. That is measured rarely, because `smaps` is
/// slow.
std::uint64_t MemoryMeter::sandboxed_bytes() {
  const std::uint64_t sandbox = sum_of_field(read_("/proc/meminfo"), "\nAnonPages:");
  const std::lock_guard lock(mutex_);
  if (const MonoTime now = clock_.now(); now >= next_comparison_) {
    next_comparison_ = now + std::chrono::seconds(1);
    foreign_bytes_ =
        saturating_minus(sandbox, sum_of_field(read_("/proc/self/smaps"), "\nAnonymous:"));
  }
  return saturating_minus(sandbox, foreign_bytes_);
}

std::uint64_t anonymous_memory() {
  static SystemClock clock;
  static MemoryMeter meter(clock, read_proc_file);
  return meter.anonymous_bytes();
}

}  // namespace truss
