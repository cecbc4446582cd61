#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "truss/common/clock.h"
#include "truss/raft/types.h"

namespace truss::server {

/// How many bytes of entries the log may hold beyond what was stored at a measurement.
struct SpaceBudget {
  std::int64_t own_puts = INT64_MAX;         ///< for puts that this member's clients send
  std::int64_t replicated_puts = INT64_MAX;  ///< for puts that come from other members
  std::int64_t deletions = INT64_MAX;        ///< for deletions, compactions and other requests
};

/// Admits an entry to the log only if the disks have space for it and for all entries that were
/// accepted earlier but are not stored yet. Without a budget, it admits everything.
///
/// Lives on: raft thread, unless stated otherwise.
class SpaceGate {
 public:
  /// The result of one measurement of the disks.
  struct Allowance {
    SpaceBudget budget{};
    raft::Index stored{};               ///< the database held this entry before the measurement
    raft::Index applied{};              ///< the member had applied this entry
    std::uint64_t remeasure_bytes = 0;  ///< see SpacePlan
    bool full_majority = false;         ///< the voters with full disks form a majority
  };
  /// What has happened since the last call of take_activity().
  struct Activity {
    bool appended = false;
    bool refused = false;
    bool refused_append = false;  ///< entries from the leader were dropped
  };

  SpaceGate(const Clock& clock, Duration election_timeout)
      : clock_(clock), election_timeout_(election_timeout) {}

  /// Starts counting. `remeasure` asks for a new allowance, and must only post.
  void enable(std::function<void()> remeasure) { remeasure_ = std::move(remeasure); }
  void allow(const Allowance& allowance);

  /// Whether to propose this request of a local client.
  bool admit_proposal(ByteView data);
  /// Whether the request fits into the larger budget for the puts of other members.
  bool admit_as_replicated(ByteView data);
  /// Removes the entries that do not fit from a proposal of another member, and returns them.
  std::vector<raft::Entry> remove_refused(std::vector<raft::Entry>& entries);
  /// Whether to give a message to raft. Removes the entries that do not fit from an append.
  bool admit_message(raft::Message& message, raft::NodeId leader);
  /// Counts entries that raft has added to the log.
  void appended(std::span<const raft::Entry> entries);
  /// Everything that was admitted has been appended, forwarded or dropped.
  void settled() { admitted_bytes_ = 0; }

  /// The bytes of entries that are not known to be in the database. Thread: any.
  std::uint64_t unstored_bytes() const { return unstored_bytes_.load(std::memory_order_relaxed); }
  /// Thread: any.
  Activity take_activity();

 private:
  /// The total size of all entries up to `index`.
  struct Mark {
    raft::Index index;
    std::int64_t total_bytes = 0;
  };

  bool admit(ByteView data, bool is_request, std::int64_t put_budget);
  bool admit_append(raft::Message& message);
  bool ignores(const raft::Message& message, raft::NodeId leader);
  void note_blocked(const raft::Message& message, raft::Index refused);
  std::int64_t total_at(raft::Index index) const;
  void request_measurement();

  const Clock& clock_;
  const Duration election_timeout_;
  std::function<void()> remeasure_;
  Allowance allowance_;
  bool measurement_requested_ = true;  ///< the first allowance comes unasked

  std::deque<Mark> marks_;
  std::int64_t total_bytes_ = 0;     ///< of all entries that were appended
  std::int64_t stored_bytes_ = 0;    ///< the part that the allowance knows to be in the database
  std::int64_t applied_bytes_ = 0;   ///< the part that it knows to be applied
  std::int64_t measured_bytes_ = 0;  ///< `total_bytes_` when the allowance arrived
  std::int64_t admitted_bytes_ = 0;  ///< admitted, but not appended yet

  raft::Index blocked_at_;  ///< the last entry of the leader that was refused; 0 after an append
  MonoTime blocked_since_;
  raft::NodeId ignored_;
  MonoTime ignored_until_;

  std::atomic<std::uint64_t> unstored_bytes_{0};
  std::atomic<bool> appended_{false};
  std::atomic<bool> refused_{false};
  std::atomic<bool> refused_append_{false};
};

}  // namespace truss::server
