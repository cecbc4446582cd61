#include "loop.h"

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
  return thread_.post_at(now() + delay, unless_closed(std::move(task)));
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

Result<> Loop::check_may_block() const {
  if (closed()) return client_closed();
  if (!thread_.is_current()) return {};
  return fail(Code::kFailedPrecondition,
              "a callback of the client cannot make a blocking call; call from another thread");
}

}  // namespace truss::client
