#pragma once

#include <cstdint>
#include <optional>

#include "members/this_member.h"
#include "space/quota_policy.h"
#include "truss/mvcc/store.h"

namespace truss::server {

/// With `--auto-disarm`, shrinks this member's database file when needs_shrinking() asks for it.
///
/// It writes a new file if the disk has room for one, because neither fragmentation nor readers can
/// defeat a copy, and a copy takes the fewest disk operations. Otherwise it shrinks the file in
/// place. Only a lack of disk space makes it abort a snapshot transfer, and only a stalled one.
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
  bool has_room_for_copy() const;

 private:
  /// What decides the result of a defragmentation. A change ends the pause after a failed one.
  struct Conditions {
    std::int64_t compact_revision = 0;
    bool any_alarm = false;
    bool has_room_for_copy = false;
    bool old_reader = false;
    bool operator==(const Conditions&) const = default;
  };

  Conditions conditions(const QuotaState& state) const;
  void abort_stalled_transfers(const QuotaState& state);
  void expedite_compaction(const QuotaState& state);

  const Dependencies p_;
  bool running_ = false;
  std::optional<Conditions> attempted_;  ///< of the last attempt, while the file stays too large
  MonoTime next_attempt_;
  std::optional<std::int64_t> expedited_revision_;
};

}  // namespace truss::server
