#include "checked_read.h"

#include "replay.h"
#include "truss/wal/salvage.h"

namespace truss::wal {
namespace {

bool checks_completeness(const ReadLimits& limits) {
  return limits.refuse_synced_hole && limits.check_completeness;
}

Result<> check_no_synced_hole(FileSystem& fs, const std::string& dir, const ReadLimits& limits) {
  if (!limits.refuse_synced_hole) return {};
  TRUSS_ASSIGN(const auto hole, find_hole(fs, dir, limits));
  if (!hole || !hole->synced) return {};
  // A running writer that overtakes the scan also appears as a hole, but not twice in one place.
  TRUSS_ASSIGN(const auto again, find_hole(fs, dir, limits));
  if (!again || again->path != hole->path || again->begin != hole->begin) return {};
  return fail(Code::kCorruption, hole->message());
}

Result<> check_reaches(FileSystem& fs, const std::string& dir, const SyncRecord& synced) {
  TRUSS_ASSIGN(const auto names, list_segments(fs, dir));
  const ScanOptions options{.salvage_from = synced.state.commit};
  TRUSS_ASSIGN(const LogSummary log, summarize(fs, dir, names, options));
  const Salvage found = salvage(log, synced);
  if (!found.record || found.corruption.empty()) return {};
  return fail(Code::kCorruption, "wal " + found.corruption +
                                     "; the WAL was not modified; run `walctl fsck` to see whether "
                                     "data is lost and what to do");
}

/// A segment gets its name only after its first records are synced.
Result<> check_no_blank_segment(const LogReader& reader) {
  for (const Place& place : reader.early_ends()) {
    if (place.offset == 0) return Unexpected(reader.damage(place, "the segment begins with zeros"));
  }
  if (reader.end().offset == 0)
    return Unexpected(reader.damage(reader.end(), "the segment has lost its first records"));
  return {};
}

/// The commit index of a leader's snapshot must not be applied to the entries that it replaced.
Result<> check_not_replaced(const std::string& dir, const ReadResult& log, raft::Index from,
                            const std::vector<raft::SnapshotMark>& later_snapshots) {
  for (const raft::SnapshotMark& mark : later_snapshots) {
    const std::uint64_t position = mark.index - from - 1;
    if (mark.index > log.hard_state.commit || position >= log.entries.size()) continue;
    if (log.entries[position].term == mark.term) continue;
    return fail(Code::kCorruption, "wal " + dir + ": the snapshot at index " +
                                       std::to_string(mark.index.value()) +
                                       " has replaced the log; read the WAL from that snapshot");
  }
  return {};
}

}  // namespace

std::optional<SyncRecord> sync_record_to_check(FileSystem& fs, const std::string& dir,
                                               const ReadLimits& limits) {
  return checks_completeness(limits) ? read_sync_record(fs, dir) : std::nullopt;
}

Result<> check_torn_tail(FileSystem& fs, const std::string& dir, Position end,
                         const ReadLimits& limits) {
  TRUSS_TRY(check_no_synced_hole(fs, dir, limits));
  const auto synced = sync_record_to_check(fs, dir, limits);
  return synced && end < synced->end ? check_reaches(fs, dir, *synced) : Result<>();
}

Result<ReadResult> read_checked(FileSystem& fs, const std::string& dir,
                                const std::vector<HeldSegment>& segments, raft::SnapshotMark from,
                                const std::optional<SyncRecord>& synced, const ReadLimits& limits,
                                TornTail torn_tail) {
  LogReader reader(sources(segments), limits);
  Replay replay(from);
  const Result<> read = replay_all(reader, replay);
  if (!read && !is_torn(read.error())) return Unexpected(read.error());
  ReadResult log = replay.finish(reader);
  const std::uint64_t end = reader.end().offset;
  TRUSS_ASSIGN(const std::uint64_t used, end_of_non_zero(*segments.back().file, end));
  log.report.stray_bytes = used - end;

  if (used > end) TRUSS_TRY(check_no_synced_hole(fs, dir, limits));
  if (synced && may_lack(log, *synced)) TRUSS_TRY(check_reaches(fs, dir, *synced));
  if (checks_completeness(limits)) {
    TRUSS_TRY(check_no_blank_segment(reader));
    TRUSS_TRY(check_not_replaced(dir, log, from.index, replay.later_snapshots()));
  }
  if (!read && torn_tail == TornTail::kFails) return Unexpected(read.error());
  return log;
}

}  // namespace truss::wal
