#pragma once

#include <absl/functional/any_invocable.h>
#include <absl/functional/function_ref.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>

#include "truss/common/bytes.h"
#include "truss/common/error.h"
#include "truss/common/executor.h"
#include "truss/server/requester.h"

namespace truss::api {

/// Keeps large requests and responses within the memory limit. A read whose response does not fit
/// yet waits, without holding its result, until clients have received earlier responses. It is
/// rejected only if waiting does not help. See docs/decisions/0028-container-limits.md.
///
/// Thread: any.
class MemoryGate {
 public:
  /// Requests and responses of up to this size are never delayed or rejected.
  static constexpr std::size_t kAlwaysAllowedBytes = 64 << 10;

  struct Dependencies {
    std::uint64_t limit;  ///< in bytes; 0 turns the gate off
    /// Returns the bytes above which requests are rejected, or 0 if they never are. If the function
    /// is empty, that is `limit`.
    std::function<std::uint64_t()> hard_limit;
    std::function<std::uint64_t()> used;  ///< returns the present memory use, in bytes
    Clock& clock;
    Executor& executor;  ///< runs the reads that have waited
    /// Receives the new limit after the container was resized. It must not call the gate.
    std::function<void(std::uint64_t)> on_resize = {};
  };
  struct Counts {
    std::uint64_t waiting = 0;   ///< reads that are waiting now
    std::uint64_t delayed = 0;   ///< reads that have had to wait
    std::uint64_t rejected = 0;  ///< reads and writes
  };
  /// Repeats a read when its turn has come, or fails it with the given error.
  using Resume = absl::AnyInvocable<void(Result<>)>;

  explicit MemoryGate(Dependencies dependencies);

  bool is_set() const { return p_.limit != 0; }
  /// Returns the limit as of the last sample, without blocking.
  std::uint64_t limit() const { return limit_.load(std::memory_order_relaxed); }
  /// Checks whether the container was resized, and returns the limit.
  std::uint64_t refresh_limit();
  /// Returns the bytes above which requests are rejected, or 0 if they never are.
  std::uint64_t hard_limit();
  /// Counts `bytes` as allocated, and returns how many remain below the hard limit, which must be
  /// set.
  std::uint64_t free_after(std::size_t bytes);
  /// Counts a request that the caller has rejected for lack of memory.
  void count_rejection();
  /// Checks that a write of `bytes` fits. Errors: kResourceExhausted.
  Result<> admit_write(std::size_t bytes);
  /// Returns `encode()`, a response of `bytes`, if it fits now. Returns nullopt if the caller must
  /// drop its result and call wait(). The response counts as unsent until its call is destroyed.
  /// \param has_waited  the caller runs inside a Resume; the result is then nullopt only with
  ///   `may_wait_again`, if concurrent reads have taken the memory meanwhile
  /// Errors: kResourceExhausted.
  std::optional<Result<SharedBytes>> try_encode(std::size_t bytes, const server::Requester& client,
                                                bool has_waited,
                                                absl::FunctionRef<SharedBytes()> encode,
                                                bool may_wait_again = false);
  /// Calls `resume` once on the executor: when `bytes` fit, when the client has left (kCanceled),
  /// or when there is no prospect that they will fit (kResourceExhausted).
  void wait(std::size_t bytes, server::Requester client, Resume resume);
  /// Drops the waiting reads. Call it after the executor has stopped.
  void stop();
  Counts counts() const;

 private:
  struct Waiter {
    std::size_t bytes;
    server::Requester client;
    Resume resume;
    MonoTime arrived;
    MonoTime hopeful_at;  ///< the last time at which it would have fit without other responses
  };
  using Call = std::weak_ptr<const void>;

  // All of these need `mutex_`, except serve().
  void refresh(std::size_t bytes);
  void sample(MonoTime now);
  void follow_hard_limit(MonoTime now);
  void forget_response(const Call& call);
  std::uint64_t in_use() const { return sampled_bytes_ + unsampled_bytes_ + encoding_bytes_; }
  std::uint64_t usable_bytes() const;
  bool below_hard_limit(std::uint64_t total) const;
  bool may_respond(std::size_t bytes, const Waiter* waiter, MonoTime now) const;
  std::optional<Result<>> decide(Waiter& waiter, MonoTime now);
  Unexpected reject(std::string_view what, std::size_t bytes);
  void serve();

  const Dependencies p_;
  const bool limit_is_hard_;  ///< no soft limit was below the hard limit at startup
  std::atomic<std::uint64_t> limit_{p_.limit};
  mutable std::mutex mutex_;
  std::uint64_t hard_limit_ = p_.limit;
  MonoTime next_limit_check_{};
  MonoTime next_sample_{};
  MonoTime next_release_{};  ///< of freed memory by free_after()
  std::uint64_t sampled_bytes_ = 0;
  std::uint64_t unsampled_bytes_ = 0;  ///< admitted since the last sample
  std::uint64_t encoding_bytes_ = 0;   ///< admitted, but perhaps not allocated yet
  std::map<Call, std::size_t, std::owner_less<>> unsent_;
  std::uint64_t unsent_bytes_ = 0;
  std::list<Waiter> waiters_;
  MonoTime moved_at_{};     ///< when the queue was last empty, or its first read was resumed
  bool scheduled_ = false;  ///< serve() is queued or running
  bool resuming_ = false;   ///< a read was resumed, and is not counted as unsent yet
  Counts counts_;
};

}  // namespace truss::api
