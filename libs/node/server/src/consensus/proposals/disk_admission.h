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

/// The bytes of entries for which the disks have space, according to the last measurement.
struct SpaceBudget {
  std::int64_t own_puts = INT64_MAX;         ///< for puts that this member's clients send
  std::int64_t replicated_puts = INT64_MAX;  ///< for puts that come from other members
  std::int64_t deletions = INT64_MAX;        ///< for deletions, compactions and other requests
};

/// Admits an entry to the log only if the disks have space for it and for all earlier entries that
/// are not in the database yet. The check precedes the append, because a member must store every
/// entry that is committed. SpaceMonitor measures the disks and supplies the budgets. See
/// docs/decisions/0016-full-disk.md.
///
/// States:
/// - Disabled: until enable(), the gate admits everything.
/// - Counting: each entry is first admitted, then appended to the log, and finally stored in the
///   database. It counts against the budget for puts until an Allowance reports it as stored.
/// - Ignoring the leader: a majority has full disks and cannot store the leader's uncommitted puts,
///   which block all later deletions. The gate drops that leader's appends, heartbeats and vote
///   requests for up to ten election timeouts, so that the full members elect one of themselves.
///
/// Invariants:
/// - A request that adds data must fit the budget for puts. Other requests may also use the budget
///   for deletions.
/// - Membership changes, empty entries, changes of alarms, and the entries that a member needs to
///   start are always admitted.
/// - The gate removes only the end of an append, so raft always receives consecutive entries.
///
/// Executor: raft, unless a function states otherwise. The gate does no I/O.
class DiskAdmission {
 public:
  /// The result of one measurement of the disks.
  struct Allowance {
    SpaceBudget budget{};
    raft::Index stored{};               ///< the last entry in the database before the measurement
    raft::Index applied{};              ///< the last applied entry before the measurement
    std::uint64_t remeasure_bytes = 0;  ///< measure again after appending this many bytes
    bool full_majority = false;         ///< the voters with full disks form a majority
  };
  /// What has happened since the last call of take_activity().
  struct Activity {
    bool appended = false;
    bool refused = false;
    bool refused_append = false;  ///< entries from the leader were dropped
  };

  DiskAdmission(const Clock& clock, Duration election_timeout)
      : clock_(clock), election_timeout_(election_timeout) {}

  /// Starts counting entries. The gate calls `remeasure` when it needs a new allowance. That
  /// function must only post a task.
  void enable(std::function<void()> remeasure) { remeasure_ = std::move(remeasure); }
  /// Replaces the budgets with the result of a new measurement.
  void allow(const Allowance& allowance);

  /// Returns whether a local client's request fits, and counts it if it does.
  bool admit_proposal(ByteView data);
  /// Like admit_proposal(), but uses the larger budget for the puts of other members.
  bool admit_as_replicated(ByteView data);
  /// Removes the entries that do not fit from a proposal of another member, and returns them.
  std::vector<raft::Entry> remove_refused(std::vector<raft::Entry>& entries);
  /// Returns whether `message` comes from a leader that this member ignores, and must not reach
  /// raft. Call it with each inbound message.
  bool ignores(const raft::Message& message, raft::NodeId leader);
  /// Returns whether this member ignores the leader because it saw that the leader cannot commit.
  /// Otherwise it ignores the leader only so that raft can vote for another member.
  bool must_campaign() const { return must_campaign_; }
  /// Truncates an append at the first entry that does not fit. Returns false if that removes all of
  /// its entries.
  bool admit_append(raft::Message& message);
  /// Counts entries that raft has added to the log.
  void appended(std::span<const raft::Entry> entries);
  /// Resets the count of admitted bytes. Call it when every admitted entry has been appended,
  /// forwarded or dropped.
  void settled() { admitted_bytes_ = 0; }

  /// The bytes of entries that are not known to be in the database. Thread: any.
  std::uint64_t unstored_bytes() const { return unstored_bytes_.load(std::memory_order_relaxed); }
  /// Returns the activity since the last call, and resets it. Thread: any.
  Activity take_activity();

 private:
  /// The total size of all entries up to `index`.
  struct Mark {
    raft::Index index;
    std::int64_t total_bytes = 0;
  };

  bool admit(ByteView data, bool is_request, std::int64_t put_budget);
  void record_blocked(const raft::Message& message, raft::Index refused);
  std::int64_t total_at(raft::Index index) const;
  void request_measurement();

  const Clock& clock_;
  const Duration election_timeout_;
  std::function<void()> remeasure_;
  Allowance allowance_;
  bool measurement_requested_ = true;  ///< the first allowance needs no request

  std::deque<Mark> marks_;
  std::int64_t total_bytes_ = 0;     ///< the size of all appended entries
  std::int64_t stored_bytes_ = 0;    ///< the part of that total up to Allowance::stored
  std::int64_t applied_bytes_ = 0;   ///< the part of that total up to Allowance::applied
  std::int64_t measured_bytes_ = 0;  ///< `total_bytes_` when the allowance arrived
  std::int64_t admitted_bytes_ = 0;  ///< admitted, but not appended yet

  raft::Index blocked_at_;  ///< the leader's last rejected entry; 0 after an append
  MonoTime blocked_since_;
  raft::NodeId ignored_;  ///< the leader whose messages are dropped, if any
  MonoTime ignored_until_;
  bool must_campaign_ = false;

  std::atomic<std::uint64_t> unstored_bytes_{0};
  std::atomic<bool> appended_{false};
  std::atomic<bool> refused_{false};
  std::atomic<bool> refused_append_{false};
};

}  // namespace truss::server
