#include "truss/mvcc/io_budget.h"

#include <algorithm>
#include <cmath>

/// Background jobs do their disk I/O in short steps. Three rules set the pause after a step:
/// 1. It is as long as the step, or nine times as long while the WAL is in use.
/// 2. It keeps the jobs below an allowed rate of operations. That rate is halved when a WAL sync
///    right after a step is slow, and doubles every kRateDoublingTime.
/// 3. Deferrable and routine jobs pause longer, as their priority requires.
namespace truss::mvcc {
namespace {

using IoSeconds = std::chrono::duration<double>;

constexpr double kRoutineIops = 4;
constexpr double kDefaultScrubBytesPerSecond = 2 << 20;
constexpr double kMinBackgroundIops = 8;
constexpr double kUnlimitedIops = 1e6;
constexpr IoSeconds kRateDoublingTime{10};
/// Quicker operations were served by the page cache, or by a device with capacity to spare.
constexpr IoSeconds kQuickOperation{0.0005};

// The pause after a step is a multiple of the step's duration.
constexpr int kPauseFactorBesideWal = 9;
constexpr int kDeferrablePauseFactor = 50;
/// A stall of the disk must not suspend the jobs for much longer than it lasted.
constexpr Duration kLongestChargedStep = std::chrono::seconds(1);

constexpr Duration kWalActiveTime = std::chrono::seconds(1);
/// A slow sync is attributed to a step if it starts within this time after the step.
constexpr Duration kBlameTime = std::chrono::milliseconds(100);
constexpr Duration kHarmlessSyncDelay = std::chrono::milliseconds(2);

Duration time_at_rate(double operations, double rate) {
  return std::chrono::duration_cast<Duration>(IoSeconds(operations / rate));
}

}  // namespace

IoBudget::IoBudget(std::uint64_t scrub_bytes_per_second)
    : routine_rate_(kRoutineIops * std::max(1.0, static_cast<double>(scrub_bytes_per_second) /
                                                     kDefaultScrubBytesPerSecond)),
      lowered_rate_(kUnlimitedIops) {}

double IoBudget::allowed_rate(MonoTime now) const {
  const double doublings = std::clamp((now - lowered_at_) / kRateDoublingTime, 0.0, 20.0);
  return std::min(kUnlimitedIops, lowered_rate_ * std::exp2(doublings));
}

/// Returns when the job may do its next step. `paid_until_` is when the pauses of all jobs end.
MonoTime IoBudget::charge(Priority priority, IoCost cost, MonoTime start, MonoTime end) {
  const double operations = std::max(static_cast<double>(cost.operations),
                                     static_cast<double>(cost.bytes) / kOperationBytes);
  const Duration took = std::min(end - start, kLongestChargedStep);
  const bool waited_for_disk = operations > 0 && took >= operations * kQuickOperation;

  const std::lock_guard lock(mutex_);
  Duration pause = end < wal_active_until_ ? kPauseFactorBesideWal * took : took;
  if (waited_for_disk) pause = std::max(pause, time_at_rate(operations, allowed_rate(end)));
  paid_until_ = std::max(paid_until_, end) + pause;
  if (waited_for_disk) {
    used_rate_ = operations / IoSeconds(took + pause).count();
    blamed_until_ = end + kBlameTime;
  }
  if (priority == Priority::kPrompt) return paid_until_;
  if (priority == Priority::kDeferrable) {
    return std::max(paid_until_, end + kDeferrablePauseFactor * took);
  }
  routine_paid_until_ =
      std::max(routine_paid_until_, end) + time_at_rate(operations, routine_rate_);
  return std::max(paid_until_, routine_paid_until_);
}

void IoBudget::record_wal_sync(MonoTime start, MonoTime end) {
  const Duration took = end - start;
  const std::lock_guard lock(mutex_);
  wal_active_until_ = end + kWalActiveTime;
  if (usual_sync_ == Duration()) usual_sync_ = took;
  const bool follows_step = start < blamed_until_;
  if (follows_step && took > 2 * usual_sync_ + kHarmlessSyncDelay) {
    lowered_rate_ = std::max(kMinBackgroundIops, std::min(allowed_rate(end), used_rate_) / 2);
    lowered_at_ = end;
    blamed_until_ = {};
  }
  // The average adapts more slowly next to a job, so that the job's delay does not become the norm.
  usual_sync_ += (took - usual_sync_) / (follows_step ? 256 : 16);
}

std::uint64_t IoBudget::step_operations(MonoTime now) const {
  const std::lock_guard lock(mutex_);
  // A step may use a tenth of a second's operations.
  return static_cast<std::uint64_t>(std::clamp(allowed_rate(now) / 10, 8.0, 64.0));
}

}  // namespace truss::mvcc
