#pragma once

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
