#include "loop.h"

#include "retry_policy.h"

namespace truss::client {

Unexpected client_closed() { return fail(Code::kCanceled, "the client was destroyed"); }

Unexpected moved_from() {
  return fail(Code::kFailedPrecondition, "this object was moved; use the one that it was moved to");
}

MonoTime Loop::now() const {
  const std::lock_guard lock(clock_mutex_);
  return clock_->now();
}

WallTime Loop::wall() const {
  const std::lock_guard lock(clock_mutex_);
  return clock_->wall();
}

TimerId Loop::after(Duration delay, Task task) {
  return thread().post_at(now() + delay, unless_closed(std::move(task)));
}

Task Loop::unless_closed(Task task) {
  return [this, task = std::move(task)]() mutable {
    if (!closed()) task();
  };
}

void Loop::close() {
  closed_.request_stop();
  const std::lock_guard lock(clock_mutex_);
  clock_ = &system_clock_;
}

Result<> Loop::check_has_thread() const {
  if (!thread_) return unsent(thread_.error());
  if (!is_inherited()) return {};
  return fail(Code::kFailedPrecondition,
              "the client belongs to the parent process; create a new client after fork()");
}

Result<> Loop::check_may_block() const {
  TRUSS_TRY(check_has_thread());
  if (closed()) return client_closed();
  if (!thread().is_current()) return {};
  return fail(Code::kFailedPrecondition,
              "a callback of the client cannot make a blocking call; call from another thread");
}

}  // namespace truss::client
