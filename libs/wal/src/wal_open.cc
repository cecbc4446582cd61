#include <algorithm>

#include "replay.h"
#include "truss/common/check.h"
#include "truss/common/zeros.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/segment.h"
#include "wal_impl.h"

namespace truss::wal {

Result<std::unique_ptr<Wal>> Wal::open(FileSystem& fs, Process& process, std::string dir,
                                       raft::SnapshotMark from, const Options& options) {
  TRUSS_ASSIGN(auto all, list_segments(fs, dir));
  TRUSS_ASSIGN(const auto names, select_segments(dir, std::move(all), from.index));
  auto impl = std::make_unique<Impl>(fs, process, std::move(dir), options);
  TRUSS_ASSIGN(impl->held, open_segments(fs, impl->dir, names, Access::kWriteLocked));
  impl->from = from;
  impl->readable = true;
  return std::unique_ptr<Wal>(new Wal(std::move(impl)));
}

namespace {

/// What the segment holds of the block that `end` lies in, up to there.
Result<std::string> begun_block(const HeldSegment& segment, std::uint64_t end) {
  std::string bytes(end % kDirectAlign, '\0');
  TRUSS_ASSIGN(const std::size_t got, segment.file->pread(bytes, end - bytes.size()));
  if (got == bytes.size()) return bytes;
  return fail(Code::kInternal, "wal " + segment.path + ": the file shrank while being read");
}

}  // namespace

Result<ReadResult> Wal::read_all() {
  Impl& w = *impl_;
  TRUSS_CHECK(w.readable, "read_all may be called only once, after the WAL is opened");
  LogReader reader(sources(w.held), w.options.limits);
  Replay replay(w.from, w.options.limits.helper);
  TRUSS_TRY(replay_all(reader, replay));
  ReadResult result = replay.finish(reader);
  TRUSS_ASSIGN(const std::uint64_t used, end_of_non_zero(*w.tail().file, reader.end().offset));
  result.report.stray_bytes = used - reader.end().offset;
  TRUSS_TRY(w.continue_after(result));
  return result;
}

Result<> Wal::resume_after(const ReadResult& log) {
  Impl& w = *impl_;
  TRUSS_CHECK(w.readable, "resume_after may be called only once, after the WAL is opened");
  // Another writer would have continued at the old end, or in a new segment.
  std::string next(kFrameHeaderBytes, '\0');
  TRUSS_TRY(w.tail().file->pread(next, log.report.tail_offset));
  if (w.tail().path == log.report.tail_path && all_zero(next)) return w.continue_after(log);
  return fail(Code::kUnavailable,
              "wal " + w.dir + ": another process has written the log while it was being read");
}

Result<> Wal::Impl::continue_after(const ReadResult& log) {
  TRUSS_ASSIGN(const std::string begun, begun_block(tail(), log.report.tail_offset));

  // A predecessor that was killed may have left its last records and the tail's name in the
  // kernel's cache only: what we act on from here must outlive a power failure.
  sync_file(*tail().file);
  sync_directory(dir);

  stray_bytes = log.report.stray_bytes;
  metadata = log.metadata;
  state = log.hard_state;
  frames = FrameBuffer(log.report.tail_crc, begun);
  offset = log.report.tail_offset;
  last_index = log.report.last_index;
  recorder.reset(from);
  // Entries of an earlier term than the snapshot's were replaced by it.
  const auto replaced = [&](const raft::Entry& entry) { return entry.term < from.term; };
  recorder.appended({}, {log.entries.begin(), std::ranges::find_if(log.entries, replaced)});
  for (const ResumePoint& point : log.report.resume_points) recorder.offer(point);
  mark_durable();
  claim_tail();
  readable = false;
  return {};
}

namespace {

/// Refuses to go on, be it by cutting or by overwriting, where synced entries have vanished.
Result<> refuse_synced_hole(FileSystem& fs, const std::string& dir, const Options& options) {
  if (!options.refuse_synced_hole || !options.sync) return {};
  TRUSS_ASSIGN(const auto hole, find_hole(fs, dir, options.limits));
  if (hole && hole->synced) return fail(Code::kCorruption, hole->message());
  return {};
}

}  // namespace

Result<OpenedWal> open_and_read(FileSystem& fs, Process& process, const std::string& dir,
                                raft::SnapshotMark from, const Options& options) {
  OpenedWal opened;
  for (;;) {
    TRUSS_ASSIGN(opened.wal, Wal::open(fs, process, dir, from, options));
    auto contents = opened.wal->read_all();
    if (contents) {
      if (contents->report.stray_bytes > 0) TRUSS_TRY(refuse_synced_hole(fs, dir, options));
      opened.contents = *std::move(contents);
      return opened;
    }
    if (!is_torn(contents.error()) || opened.repaired) return Unexpected(contents.error());
    TRUSS_TRY(refuse_synced_hole(fs, dir, options));
    opened.wal.reset();  // its locks would keep repair() out
    TRUSS_TRY(repair(fs, dir, options.limits));
    opened.repaired = true;
  }
}

}  // namespace truss::wal
