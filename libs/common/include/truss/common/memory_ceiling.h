#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>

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

/// Returns the anonymous memory of this process in bytes, as reported by the kernel, or 0 if the
/// value cannot be read.
std::uint64_t anonymous_memory();

}  // namespace truss
