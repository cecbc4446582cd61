#include "snapshots/send_pace.h"

#include <algorithm>

namespace truss::server {
namespace {

constexpr Duration kUpdateInterval = std::chrono::milliseconds(100);
constexpr std::uint64_t kMinSyncs = 8;
/// A sync is slow if it takes kSlow times the usual duration, unless it is shorter than
/// kShortSeconds and so cannot affect heartbeats or elections.
constexpr double kSlow = 1.5;
constexpr double kShortSeconds = 0.01;
constexpr double kYield = 0.7;
constexpr double kRecover = 1.15;
/// The time over which the usual duration of a sync is averaged.
constexpr double kLearnSeconds = 5;
constexpr double kLearnSecondsWhileSending = 60;
/// The minimum rate in bytes per second, which ensures that a transfer finishes on a busy disk.
constexpr double kMinRate = 1 << 20;
/// A sender that was delayed may burst for this long.
constexpr Duration kBurst = std::chrono::milliseconds(50);

double in_seconds(Duration d) { return std::chrono::duration<double>(d).count(); }

}  // namespace

void SendPace::update(MonoTime now) {
  const std::lock_guard lock(mutex_);
  if (now - updated_at_ < kUpdateInterval) return;
  const Syncs present = syncs_();
  const std::uint64_t count = present.count - last_.count;
  if (count < kMinSyncs) return;
  adjust_rate((present.seconds - last_.seconds) / static_cast<double>(count),
              static_cast<double>(sent_) / in_seconds(now - updated_at_), now - updated_at_);
  last_ = present;
  updated_at_ = now;
  sent_ = 0;
}

/// Adjusts the rate limit.
/// \param sync  the recent average duration of a sync, in seconds
/// \param rate  the bytes per second that were sent during that time
void SendPace::adjust_rate(double sync, double rate, Duration within) {
  if (usual_ == 0) usual_ = sync;
  if (rate > 0 && sync > std::max(kSlow * usual_, kShortSeconds)) {
    rate_ = std::max(kMinRate, kYield * (rate_ > 0 ? std::min(rate_, rate) : rate));
  } else if (rate_ > 0) {
    // Remove the limit if something else keeps the transfer well below it.
    rate_ = rate < rate_ / 2 ? 0 : rate_ * kRecover;
  }
  const double learn = rate > 0 ? kLearnSecondsWhileSending : kLearnSeconds;
  usual_ += (sync - usual_) * std::min(in_seconds(within) / learn, 1.0);
}

Duration SendPace::hold_back(MonoTime now, std::size_t bytes) {
  update(now);
  const std::lock_guard lock(mutex_);
  if (rate_ > 0 && now < next_) return next_ - now;
  sent_ += bytes;
  if (rate_ > 0) {
    next_ = std::max(next_, now - kBurst) +
            std::chrono::duration_cast<Duration>(
                std::chrono::duration<double>(static_cast<double>(bytes) / rate_));
  }
  return {};
}

}  // namespace truss::server
