#pragma once

#include <functional>
#include <optional>

#include "truss/archive/restore.h"
#include "truss/snaptool/key_source.h"

namespace truss::archive {

/// A put or a deletion. Views live during the call that shows it.
struct KeyChange {
  std::uint64_t timeline = 0;  ///< 0: of a file
  std::int64_t revision = 0;
  std::optional<Time> seen{};  ///< nullopt: it comes from a db, which has no times
  bool deleted = false;
  schema::KeyValueView kv{};
};
using KeyChangeSink = std::function<Result<>(const KeyChange&)>;

struct HistoryOptions {
  snaptool::KeyRange range{};
  std::optional<Time> since{};  ///< only what was seen then or later
  std::uint64_t timeline = 0;   ///< 0: all
};

/// Shows the changes of some keys, oldest first: of each unbroken stretch what its first base
/// holds, then every change. *Errors:* kCorruption; kFailedPrecondition without the key; those of
/// `sink`.
Result<> history(const Archive& archive, const HistoryOptions& options, const KeyChangeSink& sink);
/// The same for what a db holds since its last compaction.
Result<> history(snaptool::DbFile& file, const snaptool::KeyRange& range,
                 const KeyChangeSink& sink);

}  // namespace truss::archive
