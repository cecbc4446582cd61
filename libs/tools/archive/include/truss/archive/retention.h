#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "truss/archive/catalog.h"

// An archive consists of base backups and segments (files of later changes). Ages are measured in
// "steady time", the archive's own clock, which a jump of the wall clock does not affect.
namespace truss::archive {

struct Retention {
  Duration keep = std::chrono::hours(7 * 24);  ///< Every point in this period stays restorable.
  std::uint64_t keep_base_backups = 2;         ///< This many base backups stay, whatever their age.
};

/// The retention flags of a command. An omitted flag must never shorten the archive's retention.
struct RetentionFlags {
  std::optional<Duration> keep{};
  std::optional<std::uint64_t> keep_base_backups{};

  /// Returns `fallback`, overridden by the flags that were given.
  Retention over(const Retention& fallback) const {
    return {keep.value_or(fallback.keep), keep_base_backups.value_or(fallback.keep_base_backups)};
  }
};

/// Returns the retention that the writer of `segment` used. Releases before 0.5 recorded none.
std::optional<Retention> recorded_retention(const ObjectHeader& segment);
void record_retention(const Retention& retention, ObjectHeader& segment);
/// Returns the retention of an archiver that continues after `segment`. An omitted flag takes the
/// recorded value or the default, whichever keeps more.
Retention archiver_retention(const RetentionFlags& flags, const ObjectHeader& segment);
/// Returns the retention in the form `--keep 7d --keep-bases 2`, with a rounded period.
std::string retention_text(const Retention& retention);

struct PruneOptions {
  Retention retention{};
  Time now{};  ///< The wall time.
  /// The present on the archive's own clock (ObjectHeader::steady_time). The default is the
  /// archive's end.
  std::optional<Time> steady_now{};
  /// Measure ages by the wall clock alone. A wrong clock can then delete recent history.
  bool trust_clock = false;
};

/// The objects that have expired.
struct PrunePlan {
  /// The oldest readable base backup that stays, apart from those that Catalog::held_base_backups()
  /// exempts from expiry; nullopt if nothing has expired.
  std::optional<ObjectHeader> oldest_kept;
  std::vector<ObjectId> base_backups;
  std::vector<ObjectId> segments;
  std::vector<std::string> extras;  ///< Unfinished files, and old requests for a base backup.
};
/// Decides what has expired, without accessing the store. A base backup that cannot be read expires
/// no earlier than a readable one would, and delays the expiry of others only for a bounded time.
PrunePlan plan_prune(const Catalog& catalog, const PruneOptions& options);

/// Reduces `times` to the at most kMaxBaseBackupTimes entries that a new base backup records. A
/// base backup without an entry is dated by the next entry, so it expires late rather than early.
/// \param horizon  the steady time at which the retention period begins
void thin_base_backup_times(BaseBackupTimes& times, Time horizon);

/// Verifies PrunePlan::oldest_kept, and then deletes the plan's objects. Base backups go first, so
/// an interruption never leaves a base backup without its segments. Returns early when `stop`
/// returns true.
/// Returns: the number of deleted base backups and segments.
/// *Errors:* kCorruption if the base backup that stays is corrupt or has been replaced; the store's
/// errors.
Result<std::uint64_t> prune(Store& store, const PrunePlan& plan, const std::function<bool()>& stop);

/// Asks the archiver that writes to `store` for a new base backup, and waits until the base backup
/// is stored.
/// *Errors:* kNotFound if the archive is empty; kDeadlineExceeded after `timeout`; the store's
/// errors.
Result<ObjectHeader> request_base_backup(const Host& host, Store& store, Duration timeout);

}  // namespace truss::archive
