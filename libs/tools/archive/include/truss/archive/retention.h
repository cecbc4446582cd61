#pragma once

#include <functional>
#include <optional>
#include <vector>

#include "truss/archive/catalog.h"

namespace truss::archive {

struct Retention {
  Duration keep = std::chrono::hours(7 * 24);  ///< Every point in this period stays restorable.
  std::uint64_t keep_bases = 2;                ///< This many bases stay, whatever their age.
};

struct PruneOptions {
  Retention retention{};
  Time now{};  ///< The wall time.
  /// The present on the archive's own clock (Head::steady_time). The default is the archive's end.
  std::optional<Time> steady_now{};
  /// Measure ages by the wall clock alone. A wrong clock can then delete recent history.
  bool trust_clock = false;
};

/// The objects that have expired.
struct PrunePlan {
  std::optional<Head> oldest_kept;  ///< The oldest base that stays; nullopt if nothing has expired.
  std::vector<ObjectId> bases;
  std::vector<ObjectId> segments;
  std::vector<std::string> extras;
};
PrunePlan plan_prune(const Catalog& catalog, const PruneOptions& options);

/// Verifies the oldest base that stays, and then deletes the plan's objects. Bases go first, so an
/// interruption never leaves a base without its segments. Returns early when `stop` returns true.
/// Returns: the number of deleted bases and segments.
/// *Errors:* kCorruption if the base that stays is corrupt or has been replaced; the store's
/// errors.
Result<std::uint64_t> prune(Store& store, const PrunePlan& plan, const std::function<bool()>& stop);

/// Asks the archiver that writes to `store` for a new base, and waits until the base is stored.
/// *Errors:* kNotFound if the archive is empty; kDeadlineExceeded after `timeout`; the store's
/// errors.
Result<Head> request_base(const Host& host, Store& store, Duration timeout);

}  // namespace truss::archive
