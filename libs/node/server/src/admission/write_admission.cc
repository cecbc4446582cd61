#include "admission/write_admission.h"

#include <algorithm>

namespace truss::server {
namespace {

constexpr Duration kAdmissionCheckInterval = std::chrono::milliseconds(100);
/// The budget limits the writes in flight, measured as their estimated processing time. It is reset
/// to its maximum when no write has waited for this long.
constexpr Duration kResetAfter = std::chrono::milliseconds(500);
/// A forwarded write can be lost, and then holds its budget until it times out. When nothing has
/// started for this long, the writes in flight no longer count.
constexpr Duration kPresumeLostAfter = std::chrono::milliseconds(300);

}  // namespace

void WriteAdmission::Permit::finish(bool succeeded) {
  if (succeeded) {
    admission_.observe(
        {admitted_, admission_.member_.clock().now(), admission_.queue_.load().running});
  }
  ticket_.finish();
}

/// The budget is sized so that a leader with the same memory can hold the writes of four followers.
WriteAdmission::WriteAdmission(ThisMember& member, Executor& executor)
    : member_(member),
      executor_(executor),
      queue_(member.clock(), WriteBudget::kMost),
      budget_(write_cost(member.config.max_unapplied_bytes() / 2)) {
  queue_.set_budget(budget_.limit());
}

/// Two threads may set the queue's budget in the wrong order. The next check corrects that.
void WriteAdmission::observe(const WriteBudget::Sample& sample) {
  std::unique_lock lock(mutex_);
  const Duration before = budget_.limit();
  budget_.observe(sample);
  const Duration limit = budget_.limit();
  const bool is_at_maximum = budget_.is_at_maximum();
  lock.unlock();
  if (limit == before) return;
  queue_.set_budget(limit);
  if (!is_at_maximum) begin_checks();
}

WriteBudget WriteAdmission::budget() const {
  const std::lock_guard lock(mutex_);
  return budget_;
}

void WriteAdmission::begin_checks() {
  if (checking_.exchange(true)) return;
  const MonoTime now = member_.clock().now();
  executor_.post_at(now + kAdmissionCheckInterval, [this, now] {
    moved_at_ = busy_at_ = now;
    check();
  });
}

/// Fails the writes that have timed out, recovers from lost writes, and resets the budget once no
/// write has waited for kResetAfter.
void WriteAdmission::check() {
  const MonoTime now = member_.clock().now();
  const bool has_waiting = queue_.load().has_waiting;
  const std::uint64_t throttled = queue_.stats().throttled;
  // `throttled` counts the writes that started after a wait, so a change shows progress.
  const bool moved = std::exchange(throttled_before_, throttled) != throttled;
  if (moved || !has_waiting) moved_at_ = now;
  if (moved || has_waiting) busy_at_ = now;

  queue_.expire(member_.config.request_timeout());
  // A large budget gets more time. Its writes may be on a slow link, which more writes would
  // overload.
  const WriteBudget current = budget();
  const Duration patience =
      std::max({kPresumeLostAfter, 2 * current.target(), 4 * current.limit()});
  if (now - moved_at_ >= patience) queue_.forget_running();

  if (now - busy_at_ < kResetAfter) {
    executor_.post_at(now + kAdmissionCheckInterval, [this] { check(); });
  } else {
    const std::lock_guard lock(mutex_);
    budget_.reset();
    checking_ = false;
  }
  queue_.set_budget(budget().limit());
  if (queue_.load().has_waiting) begin_checks();
}

}  // namespace truss::server
