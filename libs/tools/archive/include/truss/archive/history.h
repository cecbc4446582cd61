#pragma once

#include <functional>
#include <optional>

#include "truss/archive/restore.h"
#include "truss/snaptool/key_source.h"

namespace truss::archive {

/// A put or a deletion. The views are valid only during the call that receives the change.
struct KeyChange {
  std::uint64_t timeline = 0;  ///< 0 if the change comes from a database file.
  std::int64_t revision = 0;
  std::optional<Time>
      seen{};  ///< nullopt for a change from a base backup or file, which stores no times.
  bool deleted = false;
  schema::KeyValueView kv{};
};
using KeyChangeSink = std::function<Result<>(const KeyChange&)>;

struct HistoryOptions {
  snaptool::KeySet range{};
  std::optional<Time> since{};  ///< Selects the changes that were seen at or after this time.
  std::uint64_t timeline = 0;   ///< 0 selects all timelines.
};

/// Passes the changes of a key range to `sink`, oldest first. For each gapless part of the archive,
/// these are the records in its first base backup, and then every later change.
/// *Errors:* kCorruption; kFailedPrecondition if the private key is missing; those of `sink`.
Result<> history(const Archive& archive, const HistoryOptions& options, const KeyChangeSink& sink);
/// Passes the changes that a database has kept since its last compaction to `sink`, oldest first.
Result<> history(snaptool::DbFile& file, const snaptool::KeySet& range, const KeyChangeSink& sink);

}  // namespace truss::archive
