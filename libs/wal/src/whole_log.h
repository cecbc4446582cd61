#pragma once

#include <optional>

#include "truss/wal/maintenance.h"

namespace truss::wal {

/// Implements read_whole_log() for the remaining records of `reader`, whose last segment is `tail`.
/// The replay begins with the reader's segment number `first`. Without one, there are no contents.
Result<WholeLog> read_to_end(LogReader& reader, std::optional<std::size_t> first, File& tail,
                             raft::SnapshotMark from, Executor* helper);

}  // namespace truss::wal
