#include "truss/common/memory_meter.h"

#include <unistd.h>

#include <chrono>
#include <cstdlib>
#include <fstream>
#include <sstream>
#include <string_view>

/// The sanitizers define this function. It is null in any other build.
// NOLINTNEXTLINE(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" [[gnu::weak]] std::size_t __sanitizer_get_current_allocated_bytes();

namespace truss {
namespace {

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
  // A sanitizer's shadow memory and quarantine would fill any memory limit.
  if (__sanitizer_get_current_allocated_bytes != nullptr)
    return __sanitizer_get_current_allocated_bytes();
  static SystemClock clock;
  static MemoryMeter meter(clock, read_proc_file);
  return meter.anonymous_bytes();
}

}  // namespace truss
