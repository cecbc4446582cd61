// A thread that dispatches a task to an idle executor (a "target") can run the task itself, which
// saves a wake-up. Between open() and close(), such targets collect in `pending_`. run_pending()
// runs those that never block, and may keep one that can block in `blocking_` for run_blocking().

#include "truss/common/inline_scope.h"

#include <algorithm>
#include <utility>

#include "runtime_threads.h"

namespace truss {

InlineScope::InlineScope(Turns& threads) : threads_(threads) { threads_.add_scope(*this); }

InlineScope::~InlineScope() {
  close();
  threads_.remove_scope();
}

void InlineScope::defer_or_wake(Turns& threads, const std::shared_ptr<InlineTarget>& target) {
  InlineScope* const scope = threads.current_scope();
  if (scope == nullptr || !scope->open_) return target->wake();
  auto& pending = scope->pending_;
  const bool known = target == scope->blocking_ || std::ranges::count(pending, target) > 0;
  if (!known) pending.push_back(target);
}

void InlineScope::open(bool may_block) {
  open_ = true;
  may_block_ = may_block;
}

bool InlineScope::run_pending(int& runs_left) {
  if (pending_.empty()) return false;
  while (!pending_.empty()) {
    std::shared_ptr<InlineTarget> next = std::move(pending_.front());
    pending_.erase(pending_.begin());
    if (!next->may_block()) {
      runs_left-- > 0 ? next->run_inline() : next->wake();
    } else if (may_block_ && blocking_ == nullptr) {
      blocking_ = std::move(next);
    } else {
      next->wake();
    }
  }
  return true;
}

/// No target is pending when a blocking one starts. Otherwise a hung disk would also stop the
/// pending target, for which no thread has been woken.
void InlineScope::run_blocking() {
  for (;;) {
    int runs_left = kMaxRuns;
    run_pending(runs_left);
    if (blocking_ == nullptr) return;
    std::exchange(blocking_, nullptr)->run_inline();
  }
}

void InlineScope::close() {
  open_ = false;
  if (blocking_ != nullptr) std::exchange(blocking_, nullptr)->wake();
  for (const auto& target : pending_) target->wake();
  pending_.clear();
}

}  // namespace truss
