#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <utility>

#include "truss/common/clock.h"

namespace truss {

/// Returns the total size of all SharedBytes buffers of 4 KiB or more. These buffers hold messages
/// in flight and raft log entries.
std::uint64_t shared_bytes_in_use();

/// A limit on the memory of the process, not counting memory-mapped files. Thread: any.
class MemoryCeiling {
 public:
  /// Returns the current memory use of the process, in bytes.
  using Held = std::function<std::uint64_t()>;

  /// \param limit  the limit in bytes, or 0 for no limit
  /// \param held   called at most ten times per second
  MemoryCeiling(std::uint64_t limit, Clock& clock, Held held)
      : limit_(limit), clock_(clock), held_(std::move(held)) {}

  bool is_set() const { return limit_ != 0; }
  /// Whether `bytes` more can be allocated while a sixteenth of the limit stays free. That reserve
  /// is for allocations that do not check the limit.
  bool has_room(std::uint64_t bytes) {
    if (!is_set()) return true;
    const std::uint64_t left = room();
    return bytes <= left && limit_ / 16 <= left - bytes;
  }
  /// Returns the number of bytes left below the limit.
  std::uint64_t room();
  /// Whether at most an eighth of the limit is left. Callers then keep their queues short.
  bool is_short() { return is_set() && room() <= limit_ / 8; }

 private:
  void look();

  const std::uint64_t limit_;
  Clock& clock_;
  const Held held_;
  std::mutex mutex_;
  MonoTime next_look_{};                ///< guarded by `mutex_`
  std::atomic<std::uint64_t> rest_{0};  ///< memory use other than SharedBytes, at the last sample
};

/// Measures the anonymous memory of a process from the files in /proc.
///
/// Linux reports it in `statm`. gVisor reports no shared pages there, so mapped files would count.
/// Its `meminfo` is exact, but covers the whole sandbox. Its `smaps` covers only this process, but
/// rounds up, and takes milliseconds to read. Under gVisor, the meter therefore reads `meminfo`,
/// and subtracts the amount by which it exceeded `smaps` at the last check, made once per second.
///
/// Thread: any.
class MemoryMeter {
 public:
  /// Returns the contents of a file, or an empty string if it cannot be read.
  using Read = std::function<std::string(const char* path)>;

  MemoryMeter(Clock& clock, Read read) : clock_(clock), read_(std::move(read)) {}

  /// Returns 0 if the files cannot be read.
  std::uint64_t anonymous_bytes();

 private:
  std::uint64_t sandboxed_bytes();

  Clock& clock_;
  const Read read_;
  std::mutex mutex_;  // guards the next two
  MonoTime next_comparison_{};
  std::uint64_t foreign_bytes_ = 0;  ///< of the sandbox's other processes and of its tmpfs files
};

/// Returns MemoryMeter::anonymous_bytes() for this process.
std::uint64_t anonymous_memory();

}  // namespace truss
