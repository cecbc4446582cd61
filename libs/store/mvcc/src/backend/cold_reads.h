#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "truss/common/clock.h"
#include "truss/common/process.h"

namespace truss::mvcc {

/// Detects that point reads miss the page cache, from the time that they take. A busy CPU also
/// makes a read slow, so the count of major page faults must confirm the miss.
///
/// The database is mapped with the kernel's read-ahead, which scans need. A point read avoids it by
/// requesting its pages before it touches them. That takes system calls, so it is done only while
/// the database seems to be cold.
///
/// Thread: any.
class ColdReads {
 public:
  /// A read of more records from the file counts as a scan.
  static constexpr std::size_t kMaxRecords = 16;
  /// A record in the page cache is found much faster, and a disk's read-ahead takes longer.
  static constexpr Duration kMissTime = std::chrono::microseconds(100);
  /// The database counts as cold until this many point reads in a row did not miss.
  static constexpr int kFastReads = 256;

  ColdReads(const Clock& clock, const Process& process) : clock_(clock), process_(process) {}

  bool is_cold() const { return fast_reads_left_.load(std::memory_order_relaxed) > 0; }
  /// Returns the argument for end_read().
  MonoTime begin_read() const { return clock_.now(); }
  void end_read(MonoTime start, std::size_t records) {
    if (clock_.now() - start >= kMissTime * static_cast<Duration::rep>(records) && has_faulted()) {
      fast_reads_left_.store(kFastReads, std::memory_order_relaxed);
    } else if (is_cold()) {
      fast_reads_left_.fetch_sub(1, std::memory_order_relaxed);
    }
  }

 private:
  /// Whether a page fault has read from the disk since the previous call. The first call only takes
  /// the count, which includes the faults of the startup.
  bool has_faulted() {
    const std::optional<std::uint64_t> faults = process_.major_faults();
    return !faults || faults_.exchange(*faults, std::memory_order_relaxed) < *faults;
  }

  const Clock& clock_;
  const Process& process_;
  std::atomic<std::uint64_t> faults_{UINT64_MAX};
  std::atomic<int> fast_reads_left_{0};
};

}  // namespace truss::mvcc
