#pragma once

#include <cstdint>

#include "consensus/proposals/disk_admission.h"
#include "truss/server/config.h"
#include "truss/server/disk_reserve.h"

namespace truss::server {

/// What the size of the database's reserve depends on.
struct DatabaseFigures {
  std::uint64_t in_use_bytes = 0;
  std::uint64_t live_keys = 0;
  std::uint64_t unstored_bytes = 0;  ///< of entries that are in the log but not in the database
};

/// Computes the reserves and the budgets for new entries from one measurement of a member's disks.
/// A reserve is space that is allocated in advance past the end of the database or the WAL.
class SpacePlan {
 public:
  SpacePlan(const Config& config, const DiskUsage& database, const DiskUsage& wal,
            const DatabaseFigures& figures);

  /// Limits the size of WAL segments, so that two of them leave most of a small volume free.
  static std::uint64_t segment_bytes(std::uint64_t configured, std::uint64_t volume_bytes);

  const DiskUsage& usage(GrowingFile file) const;
  ReserveTarget target(GrowingFile file) const;
  /// A member that the quorum needs gives more of its reserve to puts from other members.
  SpaceBudget budget(bool needed_for_quorum) const;
  /// The disks should be measured again after this many bytes of entries.
  std::uint64_t remeasure_bytes() const { return (burst_bytes_ - waived_bytes_) / 8; }

  /// Whether the member must reject puts. Leaving this state takes more space than entering it.
  bool is_full(bool was_full) const;
  /// Whether to warn. Leaving this state takes more space than entering it.
  bool is_low(bool was_low) const;
  /// Whether space is ample and the reserves are in place, so that holding them changes no
  /// decision.
  bool is_settled() const;
  /// Whether to purge the WAL below `--max-wals`.
  bool wants_purge() const;
  /// The file that has less space.
  GrowingFile tighter_file() const;
  /// The size of the largest database that would leave this member able to accept puts, if it
  /// replaced the present one of `present_bytes`.
  std::uint64_t largest_replacement(std::uint64_t present_bytes) const;

 private:
  /// The budget for puts that leave `quarters` of each reserve unused.
  std::int64_t put_budget(std::int64_t quarters) const;
  std::uint64_t unnamed_bytes(GrowingFile file) const;
  std::uint64_t warning_bytes(const DiskUsage& usage) const;

  DiskUsage database_;
  DiskUsage wal_;
  std::uint64_t unstored_bytes_;
  std::uint64_t segment_bytes_;
  std::uint64_t database_reserve_bytes_;  ///< for deletions and compactions
  std::uint64_t burst_bytes_;             ///< for puts that are accepted between two measurements
  std::uint64_t wal_reserve_bytes_;
  /// The part of `burst_bytes_` that a small database on a large volume does not allocate.
  std::uint64_t waived_bytes_ = 0;
};

}  // namespace truss::server
