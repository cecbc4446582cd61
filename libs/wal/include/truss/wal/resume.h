#pragma once

#include <optional>
#include <string>

#include "truss/wal/maintenance.h"

/// Reading only the end of a WAL, and verifying the rest later. The file of the sync record holds a
/// ResumePoint shortly before the last snapshot's entry. The rolling CRC ties that point to the
/// records before it, so a point from another history fails at the first record.
namespace truss::wal {

/// Returns nullopt if the WAL in `dir` has no intact resume point.
std::optional<ResumePoint> read_resume_point(FileSystem& fs, const std::string& dir);

/// Does the work of read_whole_log() for the records after `point`. The result has contents.
/// *Errors:* any error means that the caller must read the whole WAL. That is so if anything is
/// unusual, if `from` is not recorded after the point, or if the point skips too few bytes.
Result<WholeLog> read_log_after(FileSystem& fs, const std::string& dir, const ResumePoint& point,
                                raft::SnapshotMark from, std::uint64_t min_skipped_bytes);

/// Verifies about `max_bytes` of the records between `next` and `end`, and advances `next`, which
/// starts as a default value. Segments may be purged between the calls.
/// Returns the number of bytes verified, which is 0 at the end. *Errors:* corruption; I/O.
Result<std::uint64_t> verify_records(FileSystem& fs, const std::string& dir, ResumePoint& next,
                                     const ResumePoint& end, std::uint64_t max_bytes);

}  // namespace truss::wal
