#pragma once

#include <cstdint>
#include <optional>

#include "space/quota_policy.h"
#include "state/this_member.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// With `--auto-disarm`, shrinks this member's database file when needs_shrinking() asks for it.
///
/// It writes a new file if the disk has room for one, because neither fragmentation nor readers can
/// defeat a copy, and a copy takes the fewest disk operations. Otherwise it shrinks the file in
/// place. It aborts a snapshot transfer only if that has stalled, and the disk is full or the file
/// cannot be copied.
///
/// Executor: space.
class QuotaShrinker {
 public:
  struct Dependencies {
    ThisMember& member;
    Executor& executor;
    mvcc::Backend& backend;
    mvcc::Store& store;
  };
  explicit QuotaShrinker(Dependencies dependencies) : p_(dependencies) {}

  /// Takes the next step. It should be called about once a second.
  void review(const QuotaState& state);
  /// Starts a defragmentation now.
  void shrink(const QuotaState& state);
  bool is_running() const { return running_; }
  /// Whether the last defragmentation has written a new file.
  bool has_copied() const { return copied_; }
  /// Returns the most data that a copy could hold. It is 0 for a while after a copy has failed.
  std::uint64_t max_copy_bytes() const;

 private:
  /// What decides the result of a defragmentation. A change ends the pause after a failed one.
  struct Conditions {
    std::int64_t compact_revision = 0;
    bool any_alarm = false;
    bool can_copy = false;
    bool old_reader = false;
    bool operator==(const Conditions&) const = default;
  };

  Conditions conditions(const QuotaState& state) const;
  void abort_stalled_transfers(const QuotaState& state);
  void expedite_compaction(const QuotaState& state);

  const Dependencies p_;
  bool running_ = false;
  bool copied_ = false;
  std::optional<Conditions> attempted_;  ///< of the last attempt, while the file stays too large
  MonoTime next_attempt_;
  MonoTime next_copy_;
  std::optional<std::int64_t> expedited_revision_;
};

}  // namespace truss::server
