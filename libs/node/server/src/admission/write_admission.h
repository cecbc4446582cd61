#pragma once

#include <atomic>
#include <mutex>
#include <utility>

#include "admission/write_budget.h"
#include "members/this_member.h"
#include "truss/server/admission_queue.h"

namespace truss::server {

/// Limits the client writes between proposal and apply to the WriteBudget. A flood then waits here,
/// where the writes of other clients can pass it, instead of in the log.
///
/// Thread: any.
class WriteAdmission {
 public:
  /// The right of one write to be in flight.
  class Permit {
   public:
    /// Ends the write. Only the latency of a successful one says something about the log.
    void finish(bool succeeded);

   private:
    friend class WriteAdmission;
    Permit(WriteAdmission& admission, AdmissionQueue::Ticket ticket)
        : admission_(admission),
          ticket_(std::move(ticket)),
          admitted_(admission.member_.clock().now()) {}

    WriteAdmission& admission_;
    AdmissionQueue::Ticket ticket_;
    MonoTime admitted_;
  };

  /// `executor` runs the periodic check, and must stop before this object is destroyed.
  WriteAdmission(ThisMember& member, Executor& executor);

  /// Calls `start(Result<Permit>)` when an entry of `bytes` may be proposed.
  /// Errors: those of AdmissionQueue::Start.
  template <class Start>
  void admit(const Requester& requester, std::size_t bytes, Start start) {
    const bool started = queue_.admit(
        requester, write_cost(bytes) + requester.work, bytes,
        [this, start = std::move(start)](Result<AdmissionQueue::Ticket> ticket) mutable {
          if (!ticket) return start(Result<Permit>(Unexpected(std::move(ticket).error())));
          start(Result<Permit>(Permit(*this, *std::move(ticket))));
        });
    if (!started) begin_checks();
  }

  AdmissionStats stats() const { return queue_.stats(); }

  /// Returns the time that replicating and applying an entry takes, apart from fixed latencies.
  static constexpr Duration write_cost(std::size_t bytes) {
    return std::chrono::microseconds(25) + std::chrono::nanoseconds(15 * bytes);
  }

 private:
  void observe(const WriteBudget::Sample& sample);
  WriteBudget budget() const;
  /// Runs check() on the executor for as long as writes wait or the budget is not open.
  void begin_checks();
  void check();

  ThisMember& member_;
  Executor& executor_;
  AdmissionQueue queue_;
  std::atomic<bool> checking_{false};

  // These belong to the executor.
  std::uint64_t throttled_before_ = 0;
  MonoTime moved_at_{};  ///< when the queue last started a write or was empty
  MonoTime busy_at_{};   ///< when a write last waited

  mutable std::mutex mutex_;  // guards the budget
  WriteBudget budget_;
};

}  // namespace truss::server
