#include "truss/wal/maintenance.h"

#include <algorithm>
#include <cerrno>

#include "checked_read.h"
#include "replay.h"
#include "segment_files.h"
#include "truss/common/space_claims.h"
#include "truss/raft/codec.h"
#include "truss/wal/segment.h"
#include "truss/wal/summary.h"

namespace truss::wal {
namespace {

/// A torn tail ends a log that is only read.
Result<> forgive_torn(Result<> result) {
  if (!result && is_torn(result.error())) return {};
  return result;
}

/// Collects SNAPSHOT records and the last commit index.
struct SnapshotScan {
  std::vector<SnapshotRecord> records;
  raft::Index commit;

  Result<> add(const LogReader& reader, const Record& record) {
    if (record.type == RecordType::kSnapshot) {
      auto snapshot = decode_snapshot_record(record.data);
      if (!snapshot) return Unexpected(reader.damage(reader.place(), snapshot.error().message));
      records.push_back(*std::move(snapshot));
    } else if (record.type == RecordType::kState) {
      auto state = raft::decode_hard_state(record.data);
      if (!state) return Unexpected(reader.damage(reader.place(), state.error().message));
      commit = state->commit;
    }
    return {};
  }

  /// Also passes each record to `visit`.
  template <class Visit>
  Result<> add_all(LogReader& reader, const Visit& visit) {
    Record record;
    for (;;) {
      TRUSS_ASSIGN(const bool found, reader.next(record));
      if (!found) return {};
      TRUSS_TRY(add(reader, record));
      visit(record);
    }
  }

  std::vector<SnapshotRecord> committed() {
    std::erase_if(records,
                  [&](const SnapshotRecord& record) { return record.mark.index > commit; });
    return std::move(records);
  }
};

}  // namespace

Result<ReadResult> read_log(FileSystem& fs, const std::string& dir, raft::SnapshotMark from,
                            ReadLimits limits) {
  const auto synced = sync_record_to_check(fs, dir, limits);
  TRUSS_ASSIGN(auto all, list_segments(fs, dir));
  TRUSS_ASSIGN(const auto names, select_segments(dir, std::move(all), from.index));
  TRUSS_ASSIGN(const auto held, open_segments(fs, dir, names, Access::kRead));
  return read_checked(fs, dir, held, from, synced, limits, TornTail::kEndsLog);
}

Result<std::vector<SnapshotRecord>> valid_snapshots(FileSystem& fs, const std::string& dir,
                                                    ReadLimits limits) {
  TRUSS_ASSIGN(const auto names, list_segments(fs, dir));
  TRUSS_ASSIGN(const auto held, open_segments(fs, dir, names, Access::kRead));
  LogReader reader(sources(held), limits);
  SnapshotScan scan;
  TRUSS_TRY(forgive_torn(scan.add_all(reader, [](const Record&) {})));
  return scan.committed();
}

Result<WholeLog> read_whole_log(FileSystem& fs, const std::string& dir, raft::SnapshotMark from) {
  TRUSS_ASSIGN(const auto names, list_segments(fs, dir));
  TRUSS_ASSIGN(const auto held, open_segments(fs, dir, names, Access::kRead));
  const auto needed = select_segments(dir, names, from.index);
  const auto first = needed ? std::optional(names.size() - needed->size()) : std::nullopt;
  LogReader reader(sources(held));
  return read_to_end(reader, first, *held.back().file, from);
}

Result<WholeLog> read_to_end(LogReader& reader, std::optional<std::size_t> first, File& tail,
                             raft::SnapshotMark from) {
  constexpr std::uint64_t kMaxRecordOverhead = 64;
  SnapshotScan scan;
  Replay replay(from);
  bool usual = first.has_value();
  const Result<> read = scan.add_all(reader, [&](const Record& record) {
    if (!usual || reader.place().segment < first) return;
    usual = record.data.size() + kMaxRecordOverhead < k34RecordLimitBytes &&
            replay.add(reader, record).has_value();
  });
  TRUSS_TRY(forgive_torn(read));
  WholeLog log{scan.committed(), std::nullopt};
  if (!read || !usual) return log;
  ReadResult contents = replay.finish(reader);
  TRUSS_ASSIGN(const std::uint64_t used, end_of_non_zero(tail, reader.end().offset));
  if (used == reader.end().offset && contents.report.findings.empty()) {
    log.contents = std::move(contents);
  }
  return log;
}

Result<raft::HardState> verify(FileSystem& fs, const std::string& dir, raft::SnapshotMark from,
                               ReadLimits limits) {
  TRUSS_ASSIGN(const ReadResult result, read_log(fs, dir, from, limits));
  if (result.report.snapshot_found) return result.hard_state;
  return fail(Code::kNotFound, "wal " + dir + ": no snapshot record of index " +
                                   std::to_string(from.index.value()) + " and term " +
                                   std::to_string(from.term.value()));
}

Result<> repair(FileSystem& fs, const std::string& dir, ReadLimits limits) {
  TRUSS_ASSIGN(const auto names, list_segments(fs, dir));
  TRUSS_ASSIGN(const auto held, open_segments(fs, dir, {names.back()}, Access::kWriteLocked));
  LogReader reader(sources(held), limits);
  Record record;
  Result<bool> found = true;
  while (found && *found) found = reader.next(record);
  if (found) return {};
  if (!is_torn(found.error())) return Unexpected(found.error());
  TRUSS_TRY(check_torn_tail(fs, dir, {names.back().sequence, reader.end().offset}, limits));

  File& file = *held.back().file;
  const std::string broken = held.back().path + ".broken";
  const Result<> copied = copy_sparse(fs, file, broken);
  if (copied) {
    TRUSS_TRY(fs.sync_dir(dir));
  } else {
    if (!is_out_of_space(copied.error())) return copied;
    (void)fs.remove(broken);  // On a full disk, the copy is optional.
  }
  // A truncation frees the segment's disk reserve, which another program could then take.
  const std::uint64_t end = reader.end().offset;
  if (copied && dynamic_cast<SpaceClaims*>(&fs) == nullptr) {
    TRUSS_TRY(file.truncate(end));
  } else {
    // The header goes first, so that no crash leads to a second repair that replaces the copy.
    TRUSS_TRY(write_zeros(file, end, end + kFrameHeaderBytes));
    TRUSS_TRY(file.sync());
    TRUSS_ASSIGN(const std::uint64_t used, end_of_non_zero(file, end));
    TRUSS_TRY(write_zeros(file, end, used));
  }
  return file.sync();
}

Result<std::optional<Hole>> find_hole(FileSystem& fs, const std::string& dir, ReadLimits limits) {
  TRUSS_ASSIGN(const auto names, list_segments(fs, dir));
  const ScanOptions options{.checks_raft_rules = false,
                            .max_record_bytes = limits.max_record_bytes};
  TRUSS_ASSIGN(const auto log, summarize(fs, dir, {names.back()}, options));
  const inspect::SegmentFacts& tail = log.segments.back();
  if (!tail.unreadable_blocks.empty()) return fail_errno("read " + tail.path, EIO);
  return log.hole;
}

std::string Hole::message() const {
  const auto number = [](std::uint64_t n) { return std::to_string(n); };
  std::string out = "wal " + path + ": the records between offsets " + number(begin) + " and " +
                    number(end) + " are unreadable";
  if (first_after > last_before + 1) {
    out += ", including entries " + number(last_before.value() + 1) + " to " +
           number(first_after.value() - 1);
  }
  if (!synced) return out + "; they may belong to a write that a crash interrupted";
  return out +
         "; they had been synced, so this is corruption rather than a torn write; the WAL was not "
         "modified; run `walctl fsck` to see whether data is lost and what to do";
}

}  // namespace truss::wal
