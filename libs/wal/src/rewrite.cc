#include <algorithm>

#include "frame_buffer.h"
#include "segment_files.h"
#include "truss/common/own_files.h"
#include "truss/common/rename_over.h"
#include "truss/raft/codec.h"
#include "truss/wal/salvage.h"

/// Replaces a corrupt WAL. The new segment is written as repair.tmp, synced, and renamed to a name
/// with the first index 0, which supersedes all earlier segments. That rename is the commit point.
/// The old segments are then removed or renamed, which finish_rewrite() completes after a crash.
namespace truss::wal {
namespace {

constexpr std::uint64_t kRewriteBatchBytes = 1 << 20;

Result<std::vector<SegmentName>> segments_if_any(FileSystem& fs, const std::string& dir) {
  auto names = list_segments(fs, dir);
  if (!names && names.error().code == Code::kNotFound) return std::vector<SegmentName>();
  return names;
}

Result<> write_segment(FileSystem& fs, const std::string& path, const Rewrite& contents) {
  TRUSS_ASSIGN(const auto file, create_anew(fs, path));
  FrameBuffer frames;
  std::uint64_t offset = 0;
  frames.add_crc();
  frames.add(RecordType::kMetadata, encode_identity(contents.identity));
  frames.add(RecordType::kSnapshot, encode_snapshot_record(contents.snapshot));
  for (const raft::Entry& entry : contents.entries) {
    frames.add_entry(entry);
    const std::uint64_t bytes = frames.bytes();
    if (bytes < kRewriteBatchBytes) continue;
    TRUSS_TRY(frames.write_to(*file, offset));
    offset += bytes;
  }
  if (!contents.state.empty()) frames.add(RecordType::kState, raft::encoded(contents.state));
  TRUSS_TRY(frames.write_to(*file, offset));
  return file->sync();
}

Result<> retire_segments(FileSystem& fs, const std::string& dir, std::span<const SegmentName> old,
                         std::span<const SegmentName> keep) {
  for (const SegmentName& name : old) {
    const std::string path = join_path(dir, name.file_name());
    const bool kept = std::ranges::find(keep, name) != keep.end();
    TRUSS_TRY(kept ? rename_over(fs, path, path + kCorruptSuffix) : fs.remove(path));
  }
  return fs.sync_dir(dir);
}

}  // namespace

Result<> rewrite(FileSystem& fs, const std::string& dir, const Rewrite& contents,
                 std::span<const SegmentName> keep) {
  TRUSS_ASSIGN(const auto old, segments_if_any(fs, dir));
  TRUSS_ASSIGN(const auto locks, open_segments(fs, dir, old, Access::kWriteLocked));
  // The sync record says how far the WAL was synced. It stays true if the new segment comes later.
  SegmentName name{old.empty() ? 1 : old.back().sequence + 1, raft::Index()};
  if (const auto record = read_sync_record(fs, dir)) {
    name.sequence = std::max(name.sequence, record->end.sequence + 1);
  }
  // Keep the corrupt segments of an earlier repair, unless this repair has its own to keep.
  if (!keep.empty()) TRUSS_TRY(remove_own_files(fs, dir, OwnFile::kCorruptSegment));
  const std::string temporary = join_path(dir, "repair.tmp");
  if (auto written = write_segment(fs, temporary, contents); !written) {
    (void)fs.remove(temporary);
    return written;
  }
  TRUSS_TRY(fs.rename(temporary, join_path(dir, name.file_name())));
  TRUSS_TRY(fs.sync_dir(dir));
  return retire_segments(fs, dir, old, keep);
}

Result<bool> finish_rewrite(FileSystem& fs, const std::string& dir) {
  TRUSS_ASSIGN(auto old, segments_if_any(fs, dir));
  old.resize(count_superseded(old));
  if (old.empty()) return false;
  TRUSS_TRY(fs.sync_dir(dir));
  TRUSS_TRY(retire_segments(fs, dir, old, old));
  return true;
}

}  // namespace truss::wal
