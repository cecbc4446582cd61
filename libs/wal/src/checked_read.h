#pragma once

#include <string>
#include <vector>

#include "segment_files.h"
#include "truss/wal/sync_record.h"
#include "truss/wal/wal.h"

/// Corruption can look like the end of a log. These functions return kCorruption if the directory
/// proves that the log was longer, as far as ReadLimits asks for it. They change nothing.
namespace truss::wal {

enum class TornTail : std::uint8_t { kEndsLog, kFails };

/// Replays the segments from `from`. `synced` comes from sync_record_to_check().
Result<ReadResult> read_checked(FileSystem& fs, const std::string& dir,
                                const std::vector<HeldSegment>& segments, raft::SnapshotMark from,
                                const std::optional<SyncRecord>& synced, const ReadLimits& limits,
                                TornTail torn_tail);

/// Checks that the unreadable bytes at `end`, in the last segment, can be an unfinished write.
Result<> check_torn_tail(FileSystem& fs, const std::string& dir, Position end,
                         const ReadLimits& limits);

/// Returns the sync record if `limits` asks for a comparison with it. If the WAL may be in use,
/// call this before listing the segments.
std::optional<SyncRecord> sync_record_to_check(FileSystem& fs, const std::string& dir,
                                               const ReadLimits& limits);

}  // namespace truss::wal
