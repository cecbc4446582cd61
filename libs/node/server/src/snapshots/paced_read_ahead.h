#pragma once

#include <cstdint>

#include "truss/common/clock.h"
#include "truss/common/file_system.h"
#include "truss/common/process.h"
#include "truss/mvcc/io_budget.h"

namespace truss::server {

/// Brings a file into the page cache in steps, just ahead of a sequential reader, and charges the
/// steps that use the disk to the member's IoBudget. The kernel's own read-ahead would keep the
/// disk busy, and so delay the WAL.
///
/// Thread: one at a time.
class PacedReadAhead {
 public:
  /// All arguments must outlive this object.
  PacedReadAhead(mvcc::IoBudget& budget, const Clock& clock, const Process& process)
      : budget_(budget), clock_(clock), process_(process) {}

  /// Call it before each read that ends at `end`, in a file of which `size` bytes will be read.
  void prepare(File& file, std::uint64_t end, std::uint64_t size);
  /// Returns when a read from `offset` on should begin.
  MonoTime ready_at(std::uint64_t offset) const {
    return offset < loaded_ ? MonoTime() : next_step_;
  }

 private:
  std::uint64_t bytes_from_disk() const;

  mvcc::IoBudget& budget_;
  const Clock& clock_;
  const Process& process_;
  std::uint64_t loaded_ = 0;      ///< the end of the last step
  std::uint64_t disk_bytes_ = 0;  ///< of all steps
  MonoTime next_step_;
};

}  // namespace truss::server
