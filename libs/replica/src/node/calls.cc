#include "node/calls.h"

#include <algorithm>
#include <utility>

namespace truss::replica {
namespace {

/// Each expiry reads the whole table.
constexpr Duration kExpiryInterval = std::chrono::milliseconds(5);
constexpr int kMaxDirectCalls = 64;
/// A longer timeout would overflow the clock.
constexpr Duration kLongestTimeout = std::chrono::years(100);

}  // namespace

void Calls::add(Number number, SharedBytes request, Duration timeout, Done<std::string> done) {
  const MonoTime deadline = clock_.now() + std::clamp(timeout, Duration(), kLongestTimeout);
  if (!done) done = [](const Result<std::string>&) {};
  std::unique_lock lock(mutex_);
  if (!closed_ && calls_.size() + undelivered_ < kMaxCalls &&
      bytes_ + request.size() <= kMaxBytes) {
    bytes_ += request.size();
    ++queued_;
    first_queued_ = std::min(first_queued_, number);
    calls_.emplace_hint(calls_.end(), number, Call{std::move(request), deadline, std::move(done)});
    return arm(deadline);
  }
  Error why = closed_
                  ? interruption(Stage::kQueued, Code::kAborted, *closed_)
                  : Error{Code::kResourceExhausted, "the " + name_ +
                                                        " was rejected, because too many calls are "
                                                        "waiting; try again when some have ended"};
  lock.unlock();
  refuse(std::move(done), std::move(why));
}

/// A direct call recurses if the callback retries, so it is the last resort, and its depth is
/// bounded. During the node's destruction, that bound ends a retry loop that would never stop.
void Calls::refuse(Done<std::string> done, Error why) {
  if (!done) return;
  std::unique_lock lock(mutex_);
  thread_local int depth = 0;
  if ((detached_ || undelivered_ >= kMaxCalls) && depth < kMaxDirectCalls) {
    lock.unlock();
    ++depth;
    done(Unexpected(std::move(why)));
    --depth;
    return;
  }
  if (detached_) return;
  ++undelivered_;
  callbacks_.post([this, done = std::move(done), why = std::move(why)]() mutable {
    --undelivered_;
    done(Unexpected(std::move(why)));
  });
}

bool Calls::has_queued() const {
  const std::lock_guard lock(mutex_);
  return queued_ > 0;
}

bool Calls::contains(Number number) const {
  const std::lock_guard lock(mutex_);
  return calls_.contains(number);
}

Calls::Taken Calls::take(std::size_t max_bytes) {
  Taken taken;
  std::size_t bytes = 0;
  const std::lock_guard lock(mutex_);
  for (auto it = calls_.lower_bound(first_queued_); queued_ > 0 && bytes <= max_bytes; ++it) {
    auto& [number, call] = *it;
    first_queued_ = number + 1;
    if (call.stage != Stage::kQueued) continue;
    call.stage = Stage::kSent;
    --queued_;
    bytes += call.request.size();
    taken.numbers.push_back(number);
    taken.requests.push_back(call.request);
  }
  return taken;
}

void Calls::mark(std::span<const Number> numbers, Stage stage) {
  if (numbers.empty()) return;
  const std::lock_guard lock(mutex_);
  for (const Number number : numbers) {
    const auto found = calls_.find(number);
    if (found == calls_.end()) continue;
    if (std::exchange(found->second.stage, stage) == Stage::kQueued) --queued_;
    if (stage != Stage::kQueued) continue;
    ++queued_;
    first_queued_ = std::min(first_queued_, number);
  }
}

Done<std::string> Calls::erase(Table::iterator call) {
  Done<std::string> done = std::move(call->second.done);
  bytes_ -= call->second.request.size();
  if (call->second.stage == Stage::kQueued) --queued_;
  calls_.erase(call);
  return done;
}

Done<std::string> Calls::claim(Number number) {
  const std::lock_guard lock(mutex_);
  const auto found = calls_.find(number);
  return found == calls_.end() ? nullptr : erase(found);
}

void Calls::finish(Number number, Result<std::string> result) {
  const std::lock_guard lock(mutex_);
  const auto found = calls_.find(number);
  if (found == calls_.end()) return;
  ++undelivered_;
  callbacks_.post([this, done = erase(found), result = std::move(result)]() mutable {
    --undelivered_;
    done(std::move(result));
  });
}

void Calls::fail_where(const std::function<std::optional<Error>(const Call&)>& error_of) {
  std::vector<std::pair<Done<std::string>, Error>> failed;
  for (auto it = calls_.begin(); it != calls_.end();) {
    const auto call = it++;
    if (auto why = error_of(call->second)) failed.emplace_back(erase(call), *std::move(why));
  }
  if (failed.empty()) return;
  undelivered_ += failed.size();
  callbacks_.post([this, failed = std::move(failed)]() mutable {
    for (auto& [done, why] : failed) {
      --undelivered_;
      done(Unexpected(std::move(why)));
    }
  });
}

Error Calls::interruption(Stage stage, Code unknown, const std::string& reason) const {
  if (stage == Stage::kQueued || effects_ == Effects::kNone)
    return {closed_ ? Code::kCanceled : Code::kUnavailable,
            "the " + name_ + " was not carried out: " + reason};
  return {unknown, "the outcome of the " + name_ + " is unknown: " + reason};
}

void Calls::fail_sent() {
  const std::lock_guard lock(mutex_);
  fail_where([this](const Call& call) -> std::optional<Error> {
    if (call.stage != Stage::kSent) return std::nullopt;
    return interruption(call.stage, Code::kAborted, "the leader has changed");
  });
}

void Calls::close(const std::string& reason) {
  const std::lock_guard lock(mutex_);
  if (closed_) return;
  closed_ = reason;
  fail_where([&](const Call& call) { return interruption(call.stage, Code::kAborted, reason); });
}

void Calls::detach() {
  const std::lock_guard lock(mutex_);
  detached_ = true;
}

void Calls::arm(MonoTime deadline) {
  if (deadline >= timer_at_) return;
  callbacks_.cancel(timer_);
  timer_at_ = deadline;
  timer_ = callbacks_.post_at(deadline, [this] { expire(); });
}

void Calls::expire() {
  const std::lock_guard lock(mutex_);
  const MonoTime now = clock_.now();
  MonoTime next = MonoTime::max();
  fail_where([&](const Call& call) -> std::optional<Error> {
    if (call.deadline > now) {
      next = std::min(next, call.deadline);
      return std::nullopt;
    }
    return interruption(
        call.stage, Code::kDeadlineExceeded,
        call.stage == Stage::kQueued
            ? "it was still waiting for a leader or for a busy state machine at the timeout"
        : call.stage == Stage::kSent
            ? "the leader, which may be overloaded or lack a quorum, did not confirm it before the "
              "timeout"
            : "the state machine or another node was still working on it at the timeout");
  });
  timer_at_ = MonoTime::max();
  arm(std::max(next, now + kExpiryInterval));
}

}  // namespace truss::replica
