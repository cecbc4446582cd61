#include "truss/wal/resume.h"

#include <algorithm>

#include "replay.h"
#include "segment_files.h"
#include "sync_record_format.h"
#include "truss/common/coding.h"
#include "truss/common/crc32c.h"

// A resume point is a position between two WAL records, with the rolling CRC at that position. It
// lets a start skip the records before its snapshot, which verify_records() can check later. The
// point is stored in the file of the sync record, which says how far the WAL was synced.
namespace truss::wal {
namespace {

Unexpected cannot_resume() {
  return fail(Code::kFailedPrecondition, "the WAL cannot be read from its resume point");
}

/// Returns the segments from that of `point` on. Fails if the segments are not consecutive, a
/// repair was interrupted, or the point skips fewer than `min_skipped_bytes`.
Result<std::vector<SegmentName>> segments_from(FileSystem& fs, const std::string& dir,
                                               const ResumePoint& point,
                                               std::uint64_t min_skipped_bytes) {
  TRUSS_ASSIGN(auto names, list_segments(fs, dir));
  const auto first = std::ranges::find(names, point.sequence, &SegmentName::sequence);
  const bool consecutive = names.back().sequence - names.front().sequence + 1 == names.size();
  if (first == names.end() || !consecutive || count_superseded(names) > 0) return cannot_resume();
  std::uint64_t skipped = point.offset;
  for (auto name = names.begin(); name != first && skipped < min_skipped_bytes; ++name) {
    TRUSS_ASSIGN(const FileInfo info, fs.stat(join_path(dir, name->file_name())));
    skipped += info.size;
  }
  TRUSS_ASSIGN(const FileInfo info, fs.stat(join_path(dir, first->file_name())));
  if (skipped < min_skipped_bytes || point.offset > info.size) return cannot_resume();
  names.erase(names.begin(), first);
  return names;
}

/// Returns the payload of the metadata record at the start of a segment.
Result<std::string> metadata_of(const HeldSegment& segment) {
  LogReader reader({{segment.path, segment.file.get()}});
  Record record;
  for (const RecordType type : {RecordType::kCrc, RecordType::kMetadata}) {
    TRUSS_ASSIGN(const bool found, reader.next(record));
    if (!found || record.type != type) return cannot_resume();
  }
  return std::string(record.data);
}

Result<> verify_next_record(LogReader& reader) {
  Record record;
  TRUSS_ASSIGN(const bool found, reader.next(record));
  if (found && record.type >= RecordType::kMetadata && record.type <= RecordType::kSnapshot) {
    return {};
  }
  return Unexpected(reader.damage(reader.place(), "a record is missing or has an unknown type"));
}

}  // namespace

void add_resume_point(std::vector<ResumePoint>& points, const ResumePoint& point) {
  constexpr std::size_t kMaxPoints = 1024;
  // A full list drops every second point, so recent points stay dense.
  if (points.size() >= kMaxPoints) {
    for (std::size_t i = 1; i < kMaxPoints / 2; ++i) points[i] = points[2 * i];
    points.resize(kMaxPoints / 2);
  }
  points.push_back(point);
}

std::string encode_resume_point(const ResumePoint& point) {
  std::string bytes(kResumePointBytes, '\0');
  std::size_t used = 0;
  for (const std::uint64_t word :
       {point.sequence, point.offset, std::uint64_t{point.crc}, point.last_index.value()}) {
    store_le(&bytes[used], word);
    used += kWordBytes;
  }
  store_le<std::uint64_t>(&bytes[used], crc32c(ByteView(bytes).substr(0, used)));
  return bytes;
}

std::optional<ResumePoint> read_resume_point(FileSystem& fs, const std::string& dir) {
  const std::string sector = read_sync_sector(fs, join_path(dir, kSyncRecordName));
  if (sector.size() < kResumePointOffset + kResumePointBytes) return std::nullopt;
  const ByteView bytes = ByteView(sector).substr(kResumePointOffset, kResumePointBytes);
  const auto word = [&](std::size_t i) { return load_le<std::uint64_t>(&bytes[i * kWordBytes]); };
  const ResumePoint point{word(0), word(1), static_cast<std::uint32_t>(word(2)),
                          raft::Index(word(3))};
  // Encoding the point again verifies its CRC.
  if (bytes != encode_resume_point(point) || !decode_sync_record(sector)) return std::nullopt;
  return point;
}

Result<WholeLog> read_log_after(FileSystem& fs, const std::string& dir, const ResumePoint& point,
                                raft::SnapshotMark from, std::uint64_t min_skipped_bytes) {
  if (point.last_index >= from.index) return cannot_resume();
  TRUSS_ASSIGN(const auto names, segments_from(fs, dir, point, min_skipped_bytes));
  TRUSS_ASSIGN(const auto held, open_segments(fs, dir, names, Access::kRead));
  TRUSS_ASSIGN(const std::string metadata, metadata_of(held.front()));
  LogReader reader(sources(held));
  reader.start_at(point.offset, point.crc);
  TRUSS_ASSIGN(WholeLog log, read_to_end(reader, 0, *held.back().file, from));
  if (!log.contents || std::ranges::count(log.snapshots, from, &SnapshotRecord::mark) == 0) {
    return cannot_resume();
  }
  // Each segment starts with the metadata, so a read within one segment has not seen it.
  if (held.size() == 1 && log.contents->metadata.empty()) log.contents->metadata = metadata;
  if (log.contents->metadata != metadata) return cannot_resume();
  return log;
}

Result<std::uint64_t> verify_records(FileSystem& fs, const std::string& dir, ResumePoint& next,
                                     const ResumePoint& end, std::uint64_t max_bytes) {
  TRUSS_ASSIGN(const auto names, list_segments(fs, dir));
  const auto name = std::ranges::lower_bound(names, next.sequence, {}, &SegmentName::sequence);
  if (name == names.end() || name->sequence > end.sequence) return 0;
  if (name->sequence > next.sequence) next = {name->sequence};
  TRUSS_ASSIGN(const auto held, open_segments(fs, dir, {*name}, Access::kRead));
  TRUSS_ASSIGN(std::uint64_t limit, held.front().file->size());
  if (name->sequence == end.sequence) limit = end.offset;

  const std::uint64_t start = next.offset;
  LogReader reader(sources(held));
  reader.start_at(start, next.crc);
  do {
    TRUSS_TRY(verify_next_record(reader));
  } while (reader.end().offset < std::min(limit, start + max_bytes));
  next = reader.end().offset < limit ? ResumePoint{name->sequence, reader.end().offset}
                                     : ResumePoint{name->sequence + 1};
  next.crc = reader.crc();
  return reader.end().offset - start;
}

}  // namespace truss::wal
