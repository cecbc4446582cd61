#pragma once

#include <cstdint>
#include <optional>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

/// A salvage that may have lost records marks its result, because after a compaction the remaining
/// records show no gap. The mark is in the unused part of the first meta page, so etcd, bbolt and
/// the hashes of members ignore it. It is valid only until the file's next commit, so it passes to
/// no member and to no member's backup.
namespace truss::waltool {

struct SalvageMark {
  std::uint64_t revisions = 0;  ///< how many revisions may lack records; 0 if that is unknown
};

/// Returns nullopt if the bolt file has no valid mark or no valid meta page. *Errors:* I/O.
Result<std::optional<SalvageMark>> read_salvage_mark(File& file);

/// Marks the file, or erases its mark if `mark` is nullopt. Updates the hash of a snapshot. Does
/// nothing if the file has no valid meta page. *Errors:* I/O. *Durability:* none before a sync.
Result<> write_salvage_mark(File& file, std::optional<SalvageMark> mark);

}  // namespace truss::waltool
