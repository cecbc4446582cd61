#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "truss/recovery/database_view.h"

/// Finds forks that the terms of two logs do not show. Every member writes the same record for a
/// revision, and never changes it. Two databases with different records for one revision have
/// therefore applied different entries. A missing record proves nothing, because a compaction or a
/// corrupt page can hide it. Thread: one that may block.
namespace truss::recovery {

/// One state of a database, and a blocking way to read its records.
struct History {
  DatabaseState state;
  std::function<Result<RecordChunk>(const RecordQuery&)> read;
};

/// The result borrows `view`.
History history_of(DatabaseView& view);

/// Returns whether the two states provably belong to different histories. It compares the newest
/// revisions that both have reached, and ends once 16 records have agreed, because an older
/// difference is then more likely corruption than a fork. It reads at most about 16 MiB from each
/// side, and treats a failed read as no evidence. Without a fork, it reports how many records
/// have agreed.
bool have_forked(const History& own, const History& other, std::size_t* equal_records = nullptr);

/// The same for the database file at `path`. An `own` view without checksums proves nothing.
bool have_forked(DatabaseView& own, FileSystem& files, const std::string& path);

}  // namespace truss::recovery
