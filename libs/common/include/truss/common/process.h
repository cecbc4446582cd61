#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace truss {

/// The kernel's counters of one thread since its start.
struct ThreadIo {
  std::uint64_t bytes_read = 0;  ///< from block devices, which excludes the page cache
  std::uint64_t sleeps = 0;      ///< how often the thread has blocked, for a disk or otherwise
};

/// Ends the process (or, in the simulator, the one member) when going on would endanger data: a
/// failed write or fsync of WAL or bolt, a broken promise of a file.
class Process {
 public:
  virtual ~Process() = default;
  /// Never returns. The simulator's version throws its own private type to unwind the member.
  [[noreturn]] virtual void fatal(std::string_view why) = 0;
  /// Returns how many page faults have read from a disk, if that is known. Thread: any.
  virtual std::optional<std::uint64_t> major_faults() const { return std::nullopt; }
  /// Returns the counters of the calling thread, if they are known.
  virtual std::optional<ThreadIo> thread_io() const { return std::nullopt; }
};

/// Prints `fatal: WHY` on stderr and exits with code 1, without running destructors.
class SystemProcess final : public Process {
 public:
  [[noreturn]] void fatal(std::string_view why) override;
  std::optional<std::uint64_t> major_faults() const override;
  std::optional<ThreadIo> thread_io() const override;
};

}  // namespace truss
