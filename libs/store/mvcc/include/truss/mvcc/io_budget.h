#pragma once

#include <cstdint>
#include <mutex>

#include "truss/common/clock.h"

namespace truss::mvcc {

/// The disk I/O of one step of a background job.
struct IoCost {
  std::uint64_t operations = 0;
  std::uint64_t bytes = 0;
};

/// The share of the disk that all background jobs of a member use together. A job does one short
/// step, charges it, and waits until the time that it is given. The pauses of all jobs add up, and
/// each is finite, so every job makes progress. See docs/decisions/0035-background-io.md.
///
/// Thread: any.
class IoBudget {
 public:
  /// Cloud volumes count a larger transfer as several operations.
  static constexpr std::uint64_t kOperationBytes = 256 << 10;

  enum class Priority : std::uint8_t {
    kPrompt,      ///< Clients or the next start benefit when the job ends.
    kDeferrable,  ///< The job ends, but nothing waits for it.
    kRoutine,     ///< The job only looks for corruption, and runs at a low, fixed rate.
  };

  /// A scrub rate above the default of 2 MiB/s raises the rate of routine jobs in proportion.
  explicit IoBudget(std::uint64_t scrub_bytes_per_second = 0);

  /// Charges a step that ran from `start` to `end`. Returns when the job may do its next step.
  MonoTime charge(Priority priority, IoCost cost, MonoTime start, MonoTime end);
  /// Reports a sync of the WAL. A sync that background jobs have delayed lowers their rate.
  void record_wal_sync(MonoTime start, MonoTime end);
  /// Returns the number of operations that a step may issue at once, from 8 to 64.
  std::uint64_t step_operations(MonoTime now) const;

 private:
  double allowed_rate(MonoTime now) const;

  // All rates are in operations per second.
  const double routine_rate_;
  mutable std::mutex mutex_;     // guards all below
  MonoTime paid_until_;          ///< when the pauses of all charged steps end
  MonoTime routine_paid_until_;  ///< the same for the rate limit of routine jobs
  MonoTime wal_active_until_;
  MonoTime blamed_until_;  ///< A slow sync that starts before this time counts against the jobs.
  double used_rate_ = 0;   ///< the rate of the last step that waited for the device
  double lowered_rate_;    ///< the allowed rate at `lowered_at_`
  MonoTime lowered_at_;
  Duration usual_sync_{};  ///< a moving average of the duration of WAL syncs
};

}  // namespace truss::mvcc
