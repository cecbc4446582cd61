// The gate works with two limits. Reads wait as the memory use approaches limit(), which may be a
// soft limit. Requests are rejected only at the hard limit, such as that of the container.
// The use is estimated as the last sample plus what was admitted since (in_use()). A large read
// first calls try_encode(). If may_respond() declines, the read joins `waiters_` through wait(),
// and serve() polls that queue until decide() resumes or rejects the read.
// `unsent_` holds the size of each admitted response until its call is destroyed or reads again.

#include "calls/memory_gate.h"

#include <algorithm>
#include <utility>

#include "calls/api_errors.h"

/// jemalloc defines this function. It is null in a program that uses another allocator.
extern "C" [[gnu::weak]] int mallctl(const char*, void*, std::size_t*, void*, std::size_t);

namespace truss::api {
namespace {

/// The memory use is sampled again after this time, or after this many admitted bytes.
constexpr Duration kGateSampleInterval = std::chrono::milliseconds(100);
constexpr std::uint64_t kGateSampleBytes = 1 << 20;
/// A container can be resized while it runs.
constexpr Duration kHardLimitInterval = std::chrono::seconds(1);
/// Nothing reports that memory was freed, so the gate checks this often while reads are waiting.
constexpr Duration kGateRetryInterval = std::chrono::milliseconds(10);
constexpr std::size_t kMaxGateWaiters = 10'000;

/// When the queue has not moved for this long, smaller reads may overtake its first read.
constexpr Duration kOvertakeAfter = std::chrono::seconds(1);
/// A read that has waited this long may exceed a soft limit. etcdctl gives up after 5 seconds.
constexpr Duration kExceedSoftLimitAfter = std::chrono::seconds(1);
/// When the queue has not moved for this long, its reads are rejected.
constexpr Duration kGiveUpAfter = std::chrono::seconds(60);
/// The allocator returns freed memory to the kernel within this time.
constexpr Duration kAllocatorDecay = std::chrono::seconds(2);

/// Makes the allocator return freed memory to the kernel now. 4096 stands for all arenas.
void release_freed_memory() {
  if (mallctl != nullptr) (void)mallctl("arena.4096.purge", nullptr, nullptr, nullptr, 0);
}

}  // namespace

MemoryGate::MemoryGate(Dependencies dependencies)
    : p_(std::move(dependencies)), limit_is_hard_(p_.hard_limit && p_.hard_limit() == p_.limit) {}

std::uint64_t MemoryGate::refresh_limit() {
  const std::lock_guard lock(mutex_);
  follow_hard_limit(p_.clock.now());
  return limit();
}

std::uint64_t MemoryGate::hard_limit() {
  const std::lock_guard lock(mutex_);
  follow_hard_limit(p_.clock.now());
  return hard_limit_;
}

std::uint64_t MemoryGate::free_after(std::size_t bytes) {
  const std::lock_guard lock(mutex_);
  refresh(bytes);
  // Near the limit, freed memory that the allocator still holds must not cause a rejection.
  if (const MonoTime now = p_.clock.now(); in_use() > hard_limit_ / 4 * 3 && now >= next_release_) {
    next_release_ = now + kGateSampleInterval;
    release_freed_memory();
    sample(now);
  }
  unsampled_bytes_ += bytes;
  return usable_bytes() - std::min(usable_bytes(), in_use());
}

void MemoryGate::count_rejection() {
  const std::lock_guard lock(mutex_);
  ++counts_.rejected;
}

Result<> MemoryGate::admit_write(std::size_t bytes) {
  if (!is_set() || bytes <= kAlwaysAllowedBytes) return {};
  const std::lock_guard lock(mutex_);
  refresh(bytes);
  if (!below_hard_limit(in_use() + bytes)) {
    release_freed_memory();
    sample(p_.clock.now());
  }
  if (!below_hard_limit(in_use() + bytes)) return reject("request", bytes);
  unsampled_bytes_ += bytes;
  return {};
}

std::optional<Result<SharedBytes>> MemoryGate::try_encode(std::size_t bytes,
                                                          const server::Requester& client,
                                                          bool has_waited,
                                                          absl::FunctionRef<SharedBytes()> encode,
                                                          bool may_wait_again) {
  if (!is_set() || bytes <= kAlwaysAllowedBytes) return Result<SharedBytes>(encode());
  const Call call = client.gone;
  std::unique_lock lock(mutex_);
  refresh(bytes);
  if (has_waited) resuming_ = false;
  forget_response(call);  // A RangeStream requests a chunk when the previous one was sent.
  // A new read is rejected only if it could never fit. A read that has waited must fit now;
  // otherwise it waits again if `may_wait_again` allows that, or is rejected.
  if (!below_hard_limit(has_waited ? in_use() + bytes : bytes)) {
    if (may_wait_again && below_hard_limit(bytes)) return std::nullopt;
    return Result<SharedBytes>(reject("response", bytes));
  }
  if (!has_waited && !may_respond(bytes, nullptr, p_.clock.now())) return std::nullopt;
  if (client.gone != nullptr && unsent_.emplace(call, bytes).second) unsent_bytes_ += bytes;
  encoding_bytes_ += bytes;
  lock.unlock();
  SharedBytes response = encode();
  lock.lock();
  encoding_bytes_ -= bytes;
  unsampled_bytes_ += bytes;
  return Result<SharedBytes>(std::move(response));
}

void MemoryGate::wait(std::size_t bytes, server::Requester client, Resume resume) {
  std::unique_lock lock(mutex_);
  if (waiters_.size() >= kMaxGateWaiters) {
    const Result<> full = reject("response", bytes);
    lock.unlock();
    return p_.executor.post([full, later = std::move(resume)]() mutable { later(full); });
  }
  const MonoTime now = p_.clock.now();
  if (waiters_.empty()) moved_at_ = now;
  waiters_.push_back({bytes, std::move(client), std::move(resume), now, now});
  ++counts_.delayed;
  if (std::exchange(scheduled_, true)) return;
  lock.unlock();
  p_.executor.post([this] { serve(); });
}

void MemoryGate::stop() {
  std::list<Waiter> dropped;  // destroyed after the lock is released
  const std::lock_guard lock(mutex_);
  dropped.swap(waiters_);
}

MemoryGate::Counts MemoryGate::counts() const {
  const std::lock_guard lock(mutex_);
  return {waiters_.size(), counts_.delayed, counts_.rejected};
}

/// Samples the memory use again if the last sample is old, or if much would have been admitted
/// since.
void MemoryGate::refresh(std::size_t bytes) {
  const MonoTime now = p_.clock.now();
  if (now >= next_sample_ || unsampled_bytes_ + bytes >= kGateSampleBytes) sample(now);
}

/// Rereads the hard limit. limit() follows it if the two were equal at startup, or if the hard
/// limit has dropped below the configured one.
void MemoryGate::follow_hard_limit(MonoTime now) {
  if (!p_.hard_limit || now < next_limit_check_) return;
  hard_limit_ = p_.hard_limit();
  next_limit_check_ = now + kHardLimitInterval;
  const bool binds = hard_limit_ != 0 && (limit_is_hard_ || hard_limit_ < p_.limit);
  const std::uint64_t bytes = binds ? hard_limit_ : p_.limit;
  if (limit_.exchange(bytes) != bytes && p_.on_resize) p_.on_resize(bytes);
}

void MemoryGate::sample(MonoTime now) {
  follow_hard_limit(now);
  std::erase_if(unsent_, [this](const auto& response) {
    const bool sent = response.first.expired();
    if (sent) unsent_bytes_ -= response.second;
    return sent;
  });
  sampled_bytes_ = p_.used();
  unsampled_bytes_ = 0;
  next_sample_ = now + kGateSampleInterval;
}

void MemoryGate::forget_response(const Call& call) {
  if (const auto node = unsent_.extract(call)) unsent_bytes_ -= node.mapped();
}

/// The last sixteenth of the hard limit is reserved for allocations that bypass the gate.
std::uint64_t MemoryGate::usable_bytes() const { return hard_limit_ - hard_limit_ / 16; }

bool MemoryGate::below_hard_limit(std::uint64_t total) const {
  return hard_limit_ == 0 || total <= usable_bytes();
}

/// Whether a response of `bytes` may be encoded now. The first rule that applies decides. `waiter`
/// is null for a read that has just arrived.
bool MemoryGate::may_respond(std::size_t bytes, const Waiter* waiter, MonoTime now) const {
  const std::uint64_t limit = limit_;
  const std::uint64_t total = in_use() + bytes;
  // A resumed read may be rejected if it no longer fits when it calls try_encode() again. By then,
  // a sample may count the responses that are being encoded twice, so a waiter needs that margin.
  if (!below_hard_limit(total + (waiter != nullptr ? encoding_bytes_ : 0))) return false;
  // A small response skips the queue, so that a page of a list does not wait for complete lists.
  if (bytes <= limit / 64 && total <= limit / 8 * 7) return true;
  // Larger responses go one at a time and in order, except that one of at most half the size may
  // overtake a first read that is stuck.
  const Duration stalled = waiters_.empty() ? Duration{} : now - moved_at_;
  if (resuming_) return false;
  const bool first = waiters_.empty() || waiter == &waiters_.front();
  if (!first && (stalled < kOvertakeAfter || bytes > waiters_.front().bytes / 2)) return false;
  // The last quarter is for writes, watches, socket buffers and the pages of the database.
  if (total <= limit / 4 * 3) return true;
  // Other responses are not what fills the memory, so waiting for them would not help.
  if (unsent_bytes_ == 0 || unsent_bytes_ + bytes <= limit / 4) return true;
  // A read that has waited long may exceed the soft limit if the hard limit is still far away.
  return waiter != nullptr && now - waiter->arrived >= kExceedSoftLimitAfter &&
         (hard_limit_ == 0 || total <= hard_limit_ / 4 * 3);
}

/// Returns the outcome for `waiter`, or nullopt if it keeps waiting.
std::optional<Result<>> MemoryGate::decide(Waiter& waiter, MonoTime now) {
  if (waiter.client.has_left(now)) return Result<>(Unexpected(errors::client_left()));
  if (may_respond(waiter.bytes, &waiter, now)) {
    if (&waiter == &waiters_.front()) moved_at_ = now;
    return Result<>();
  }
  // `lasting` is the memory that stays in use when all responses have been sent. A read that does
  // not fit next to it for kAllocatorDecay is rejected, because waiting will not help.
  const std::uint64_t lasting = in_use() - std::min(in_use(), unsent_bytes_);
  if (below_hard_limit(lasting + waiter.bytes)) waiter.hopeful_at = now;
  if (now - waiter.hopeful_at < kAllocatorDecay &&
      now - std::max(moved_at_, waiter.arrived) < kGiveUpAfter) {
    return std::nullopt;
  }
  return Result<>(reject("response", waiter.bytes));
}

Unexpected MemoryGate::reject(std::string_view what, std::size_t bytes) {
  ++counts_.rejected;
  return Unexpected(errors::no_memory(what, bytes));
}

/// Resumes one read per task, so that the next decision sees the memory of its response.
void MemoryGate::serve() {
  std::unique_lock lock(mutex_);
  scheduled_ = !waiters_.empty();
  if (!scheduled_) return;
  const MonoTime now = p_.clock.now();
  sample(now);
  for (auto waiter = waiters_.begin(); waiter != waiters_.end(); ++waiter) {
    const auto outcome = decide(*waiter, now);
    if (!outcome) continue;
    Resume resume = std::move(waiter->resume);
    waiters_.erase(waiter);
    resuming_ = outcome->has_value();
    lock.unlock();
    resume(*outcome);
    lock.lock();
    resuming_ = false;
    lock.unlock();
    return p_.executor.post([this] { serve(); });
  }
  lock.unlock();
  p_.executor.post_at(now + kGateRetryInterval, [this] { serve(); });
}

}  // namespace truss::api
