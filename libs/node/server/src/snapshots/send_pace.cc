#include "snapshots/send_pace.h"

#include <algorithm>

namespace truss::server {
namespace {

constexpr Duration kBetweenLooks = std::chrono::milliseconds(100);
constexpr std::uint64_t kSyncsToJudge = 8;
/// Syncs that take so many times as long as usual are slow, unless they are too short to matter to
/// heartbeats and elections.
constexpr double kSlow = 1.5;
constexpr double kShortSeconds = 0.01;
constexpr double kYield = 0.7;
constexpr double kRecover = 1.15;
/// The time over which the usual duration of a sync is averaged.
constexpr double kLearnSeconds = 5;
constexpr double kLearnSecondsWhileSending = 60;
/// A database must arrive at last, whatever else the disk has to do.
constexpr double kLeastRate = 1 << 20;
/// A sender that was delayed may burst for this long.
constexpr Duration kBurst = std::chrono::milliseconds(50);

double in_seconds(Duration d) { return std::chrono::duration<double>(d).count(); }

}  // namespace

void SendPace::look(MonoTime now) {
  const std::lock_guard lock(mutex_);
  if (now - looked_ < kBetweenLooks) return;
  const Syncs present = syncs_();
  const std::uint64_t count = present.count - last_.count;
  if (count < kSyncsToJudge) return;
  judge((present.seconds - last_.seconds) / static_cast<double>(count),
        static_cast<double>(sent_) / in_seconds(now - looked_), now - looked_);
  last_ = present;
  looked_ = now;
  sent_ = 0;
}

/// \param sync  seconds that one took lately
/// \param rate  bytes a second that went out meanwhile
void SendPace::judge(double sync, double rate, Duration within) {
  if (usual_ == 0) usual_ = sync;
  if (rate > 0 && sync > std::max(kSlow * usual_, kShortSeconds)) {
    rate_ = std::max(kLeastRate, kYield * (rate_ > 0 ? std::min(rate_, rate) : rate));
  } else if (rate_ > 0) {
    // Where something else is slower than the limit, there is no need for one.
    rate_ = rate < rate_ / 2 ? 0 : rate_ * kRecover;
  }
  const double learn = rate > 0 ? kLearnSecondsWhileSending : kLearnSeconds;
  usual_ += (sync - usual_) * std::min(in_seconds(within) / learn, 1.0);
}

Duration SendPace::hold_back(MonoTime now, std::size_t bytes) {
  look(now);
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
