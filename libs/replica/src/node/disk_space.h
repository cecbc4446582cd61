#pragma once

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <filesystem>
#include <string>
#include <utility>

#include "truss/common/error.h"

namespace truss::replica {

/// Returns the size of a WAL segment.
inline std::uint64_t segment_bytes_for(std::uint64_t log_bytes) {
  return std::min<std::uint64_t>(log_bytes / 4, 16 << 20);
}

/// A failed write to the WAL ends the process, so a node stops writing before its disk is full.
/// Snapshots stop earlier than entries, so that they never block the log. Thread: any.
class DiskSpace {
 public:
  DiskSpace(std::string dir, std::uint64_t segment_bytes)
      : dir_(std::move(dir)), segment_bytes_(segment_bytes) {}

  Result<> for_segment() const { return require(2 * segment_bytes_); }
  Result<> for_entries() const { return require(2 * segment_bytes_ + kBatchBytes); }
  Result<> for_snapshot(std::uint64_t bytes) const {
    return require(4 * segment_bytes_ + kBatchBytes + std::min<std::uint64_t>(bytes, INT64_MAX));
  }

 private:
  /// The most that raft writes between two checks.
  static constexpr std::uint64_t kBatchBytes = 20 << 20;

  Result<> require(std::uint64_t bytes) const {
    std::error_code ignored;  // An unknown amount is the largest number.
    const std::uint64_t available = std::filesystem::space(dir_, ignored).available;
    if (available >= bytes) return {};
    return fail(Code::kResourceExhausted,
                dir_.string() + ": the disk is nearly full, with " + std::to_string(available) +
                    " bytes available and " + std::to_string(bytes) + " needed; free some space",
                ENOSPC);
  }

  const std::filesystem::path dir_;
  const std::uint64_t segment_bytes_;
};

}  // namespace truss::replica
