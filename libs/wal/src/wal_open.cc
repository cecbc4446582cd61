#include <algorithm>
#include <cerrno>
#include <memory>

#include "checked_read.h"
#include "truss/common/zeros.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/segment.h"
#include "wal_impl.h"

namespace truss::wal {

Result<std::unique_ptr<Wal>> Wal::open(FileSystem& fs, Process& process, std::string dir,
                                       raft::SnapshotMark from, const Options& options) {
  TRUSS_TRY(check_options(dir, options));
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

/// Returns the offset in `tail` up to which the sync record confirms `log`. The earlier segments
/// were synced before the tail was created.
std::uint64_t confirmed_offset(FileSystem& fs, const std::string& dir, const HeldSegment& tail,
                               const ReadResult& log) {
  const auto record = read_sync_record(fs, dir);
  const bool confirms = record && sync_identity(log.metadata) == record->identity &&
                        record->end.sequence == tail.name.sequence &&
                        record->end.offset <= log.report.tail_offset;
  return confirms ? record->end.offset : 0;
}

/// Checks that the records of `tail` after the offset `begin` are still those that `report` saw.
Result<> check_unchanged(const HeldSegment& tail, std::uint64_t begin, const ReadReport& report) {
  LogReader reader({{tail.path, tail.file.get()}});
  const auto start = std::find_if(
      report.resume_points.rbegin(), report.resume_points.rend(), [&](const ResumePoint& point) {
        return point.sequence == tail.name.sequence && point.offset <= begin;
      });
  if (start != report.resume_points.rend()) reader.start_at(start->offset, start->crc);
  Record record;
  Result<bool> found = true;
  while (found && *found && reader.end().offset < report.tail_offset) found = reader.next(record);
  if (reader.end().offset == report.tail_offset && reader.crc() == report.tail_crc) return {};
  if (!found && found.error().sys_errno != 0) return Unexpected(found.error());
  return fail(Code::kUnavailable,
              "wal " + tail.path +
                  ": records that were never synced have vanished while the log was being read; "
                  "open the log again");
}

/// Opens `path` for reads that bypass the page cache. Returns null if the file system has none.
/// Some file systems accept the flag and use the cache anyway, but those also accept a misaligned
/// read.
std::unique_ptr<File> open_uncached(FileSystem& fs, const std::string& path) {
  std::unique_ptr<File> file = fs.open(path, {.direct = true}).value_or(nullptr);
  if (!file) return nullptr;
  char byte = 0;
  const auto probe = file->pread({&byte, 1}, 1);
  if (probe || probe.error().sys_errno != EINVAL) return nullptr;
  return file;
}

/// Whether `uncached` returns `bytes` at `offset`.
bool is_stored(File& uncached, ByteView bytes, std::uint64_t offset) {
  const std::size_t skipped = offset % kDirectAlign;
  const std::size_t size =
      (skipped + bytes.size() + kDirectAlign - 1) / kDirectAlign * kDirectAlign;
  std::string buffer(size + kDirectAlign, '\0');
  void* start = buffer.data();
  std::size_t space = buffer.size();
  auto* const aligned = static_cast<char*>(std::align(kDirectAlign, size, start, space));
  const std::size_t got = uncached.pread({aligned, size}, offset - skipped).value_or(0);
  return got >= skipped && ByteView(aligned, got).substr(skipped).starts_with(bytes);
}

ReadLimits limits_of(const Options& options) {
  ReadLimits limits = options.limits;
  limits.refuse_synced_hole &= options.sync;
  return limits;
}

Unexpected not_readable(const std::string& dir) {
  return fail(Code::kFailedPrecondition,
              "wal " + dir + ": the log can be read only once after open(); open it again");
}

}  // namespace

Result<ReadResult> Wal::read_all() {
  Impl& w = *impl_;
  if (!w.readable || w.closed) return not_readable(w.dir);
  const ReadLimits limits = limits_of(w.options);
  const auto synced = sync_record_to_check(w.fs, w.dir, limits);
  TRUSS_ASSIGN(ReadResult result,
               read_checked(w.fs, w.dir, w.held, w.from, synced, limits, TornTail::kFails));
  TRUSS_TRY(w.continue_after(result));
  return result;
}

Result<> Wal::resume_after(const ReadResult& log) {
  Impl& w = *impl_;
  if (!w.readable || w.closed) return not_readable(w.dir);
  // Another writer would have continued at the old end, or in a new segment.
  std::string next(kFrameHeaderBytes, '\0');
  TRUSS_TRY(w.tail().file->pread(next, log.report.tail_offset));
  if (w.tail().path == log.report.tail_path && all_zero(next)) return w.continue_after(log);
  return fail(Code::kUnavailable,
              "wal " + w.dir + ": another process has written the log while it was being read");
}

/// After a failed sync, Linux keeps the unwritten pages in its cache, but treats them as clean.
/// They can then be read, although no later sync stores them unless they are written again. The
/// previous writer may have lacked direct I/O even if this one has it, so direct reads only select
/// the chunks that the disk lacks. The kernel may also drop such a page before it is copied, so the
/// records are verified afterwards.
Result<> Wal::Impl::sync_unconfirmed(const ReadResult& log) {
  constexpr std::uint64_t kCopyBytes = 1 << 20;
  if (!options.sync) return {};
  File& file = *tail().file;
  const std::uint64_t begin = confirmed_offset(fs, dir, tail(), log);
  const std::uint64_t end = log.report.tail_offset;
  const auto uncached = begin < end ? open_uncached(fs, tail().path) : nullptr;
  std::string chunk;
  for (std::uint64_t at = begin; at < end; at += chunk.size()) {
    chunk.resize(std::min(kCopyBytes, end - at));
    TRUSS_ASSIGN(const std::size_t got, file.pread(chunk, at));
    const ByteView bytes = ByteView(chunk).substr(0, got);
    if (!uncached || !is_stored(*uncached, bytes, at)) must(file.pwrite(bytes, at), "write");
  }
  sync_file(file);
  return begin == end ? Result<>() : check_unchanged(tail(), begin, log.report);
}

Result<> Wal::Impl::continue_after(const ReadResult& log) {
  // A predecessor that was killed may have left its last records and the tail's name in the
  // kernel's cache only: what we act on from here must outlive a power failure.
  TRUSS_TRY(sync_unconfirmed(log));
  const Result<> named = options.sync ? fs.sync_dir(dir) : Result<>();
  // Without a descriptor, no sync was attempted, so the caller may try again.
  if (!named && (named.error().sys_errno == EMFILE || named.error().sys_errno == ENFILE))
    return named;
  must(named, "directory sync");
  TRUSS_ASSIGN(const std::string begun, begun_block(tail(), log.report.tail_offset));

  stray_bytes = log.report.stray_bytes;
  metadata = log.metadata;
  state = log.hard_state;
  frames = FrameBuffer(log.report.tail_crc, begun);
  offset = log.report.tail_offset;
  last_index = log.report.last_index;
  recorder.reset(from);
  recorder.appended({}, log.entries);
  for (const ResumePoint& point : log.report.resume_points) recorder.offer(point);
  mark_durable();
  claim_tail();
  if (options.sync_record) start_recorder();
  readable = false;
  return {};
}

bool commit_applied(ReadResult& log, raft::Index applied) {
  if (applied <= log.hard_state.commit) return false;
  log.hard_state.commit = applied;
  return true;
}

Result<OpenedWal> open_and_read(FileSystem& fs, Process& process, const std::string& dir,
                                raft::SnapshotMark from, const Options& options) {
  OpenedWal opened;
  for (;;) {
    TRUSS_ASSIGN(opened.wal, Wal::open(fs, process, dir, from, options));
    auto contents = opened.wal->read_all();
    if (contents) {
      opened.contents = *std::move(contents);
      return opened;
    }
    if (!is_torn(contents.error()) || opened.repaired) return Unexpected(contents.error());
    opened.wal.reset();  // its locks would keep repair() out
    TRUSS_TRY(repair(fs, dir, limits_of(options)));
    opened.repaired = true;
  }
}

}  // namespace truss::wal
