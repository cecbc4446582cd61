#pragma once

#include <functional>
#include <optional>
#include <string>

#include "truss/recovery/database_view.h"

/// Finds forks that the terms of two logs do not show. Every member writes the same record for a
/// revision, and never changes it. Two databases with different records for one revision have
/// therefore applied different entries. A compaction or a corrupt page can hide a record, so only
/// the absence of a live key from an intact range proves something. Thread: one that may block.
namespace truss::recovery {

/// One state of a database, and a blocking way to read its records.
struct History {
  DatabaseState state;
  std::function<Result<RecordChunk>(const RecordQuery&)> read;
};

/// The result borrows `view`.
History history_of(DatabaseView& view);

/// Both positions are in the bucket `key`.
struct HistoryMatch {
  std::optional<BucketPosition> difference{};  ///< set if the histories provably differ there
  BucketPosition newest_equal{};               ///< the newest record that is known to agree
};

/// Compares the newest revisions that both states have reached, and ends once 16 records have
/// agreed, because an older difference is then more likely corruption than a fork. If `other` has
/// compacted those revisions, its later records may still name them as their keys' creation. Each
/// of the two steps reads at most about 16 MiB from each side. A failed read is no evidence.
HistoryMatch match_histories(const History& own, const History& other);

/// Returns whether the two states provably belong to different histories.
bool have_forked(const History& own, const History& other);

/// The same for the database file at `path`. An `own` view without checksums proves nothing.
bool have_forked(DatabaseView& own, FileSystem& files, const std::string& path);

}  // namespace truss::recovery
