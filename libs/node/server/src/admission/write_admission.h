#pragma once

#include <atomic>
#include <mutex>
#include <utility>

#include "admission/write_budget.h"
#include "state/this_member.h"
#include "truss/server/admission_queue.h"

namespace truss::server {

/// Limits the client writes that are in flight, which means proposed but not applied yet. A flood
/// of writes then waits here, where the writes of other clients can pass it, instead of in the log.
/// An AdmissionQueue decides the order, and a WriteBudget derives the limit from the latency of
/// finished writes. See docs/decisions/0033-fair-admission.md.
///
/// States: a write is waiting, or it is in flight and holds a Permit. The budget is at its maximum,
/// or reduced because writes have queued up in the log. It is reset when no write has waited for
/// half a second.
///
/// Invariants:
/// - While a write waits or the budget is reduced, a periodic check is scheduled.
/// - That check fails the writes that have waited for longer than the request timeout.
/// - Lost writes cannot block the queue. If no waiting write has started for some time, the check
///   stops counting the writes in flight.
///
/// Executor: any thread may admit or finish a write. The check runs on the upkeep executor.
class WriteAdmission {
 public:
  /// One write's share of the budget. Finishing or destroying the permit releases that share.
  class Permit {
   public:
    /// Releases the share. If the write `succeeded`, its latency also adjusts the budget.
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

  /// Returns the estimated time to replicate and apply an entry of `bytes`, without fixed latencies
  /// such as round trips.
  static constexpr Duration write_cost(std::size_t bytes) {
    return std::chrono::microseconds(25) + std::chrono::nanoseconds(15 * bytes);
  }

 private:
  void observe(const WriteBudget::Sample& sample);
  WriteBudget budget() const;
  /// Runs check() on the executor for as long as writes wait or the budget is reduced.
  void begin_checks();
  void check();

  ThisMember& member_;
  Executor& executor_;
  AdmissionQueue queue_;
  std::atomic<bool> checking_{false};

  // Only tasks of `executor_` access these fields.
  std::uint64_t throttled_before_ = 0;
  MonoTime moved_at_{};  ///< when the queue last started a write or was empty
  MonoTime busy_at_{};   ///< when a write last waited

  mutable std::mutex mutex_;  // guards the budget
  WriteBudget budget_;
};

}  // namespace truss::server
