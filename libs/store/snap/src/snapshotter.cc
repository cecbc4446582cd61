#include "truss/snap/snapshotter.h"

#include <algorithm>

#include "truss/common/own_files.h"
#include "truss/common/rename_over.h"
#include "truss/common/space_claims.h"
#include "truss/snap/snap_file.h"

namespace truss::snap {
namespace {

constexpr std::uint64_t kMaxSnapFileBytes = std::uint64_t{512} << 20;

}  // namespace

Result<raft::Snapshot> read_snap_file(FileSystem& fs, const std::string& dir,
                                      raft::SnapshotMark mark) {
  TRUSS_ASSIGN(const std::string bytes,
               read_file(fs, join_path(dir, snap_file_name(mark)), kMaxSnapFileBytes));
  return decode_snap_file(bytes);
}

Snapshotter::Snapshotter(FileSystem& fs, Logger& log, std::string dir)
    : fs_(fs), log_(log), dir_(std::move(dir)) {}

Result<> Snapshotter::save(const raft::Snapshot& snapshot) {
  if (snapshot.empty()) return {};
  const raft::SnapshotMark mark{snapshot.metadata.index, snapshot.metadata.term};
  const std::string path = join_path(dir_, snap_file_name(mark));
  const auto whole = timed(&SnapMetrics::saves);
  std::string bytes;
  {
    const auto encoding = timed(&SnapMetrics::encodings);
    bytes = encode_snap_file(snapshot);
  }
  Result<> saved = write_file(path, bytes);
  if (saved) saved = fs_.sync_dir(dir_);
  if (!saved && is_out_of_space(saved.error())) (void)fs_.remove(path);
  return saved;
}

Result<> Snapshotter::write_file(const std::string& path, ByteView bytes) {
  const auto writing = timed(&SnapMetrics::syncs);
  TRUSS_ASSIGN(const auto file, create_anew(fs_, path));
  TRUSS_TRY(file->pwrite(bytes, 0));
  return file->sync();
}

ScopedTime Snapshotter::timed(DurationCounts SnapMetrics::*counts) const {
  return {clock_, metrics_ != nullptr ? &(metrics_->*counts) : nullptr};
}

Result<std::vector<raft::SnapshotMark>> Snapshotter::list() {
  TRUSS_ASSIGN(const auto names, fs_.list(dir_));
  std::vector<raft::SnapshotMark> marks;
  for (const std::string& name : names) {
    if (const auto mark = parse_snap_file_name(name)) marks.push_back(*mark);
  }
  std::sort(marks.begin(), marks.end(), [](const auto& a, const auto& b) {
    return a.term != b.term ? a.term > b.term : a.index > b.index;
  });
  return marks;
}

void Snapshotter::set_aside(const std::string& name, const Error& why) {
  const std::string path = join_path(dir_, name);
  log_.warn("failed to read a snap file", {{"path", path}, {"error", why.message}});
  if (const auto renamed = rename_over(fs_, path, path + ".broken"); !renamed) {
    log_.warn("failed to rename a broken snap file",
              {{"path", path}, {"error", renamed.error().message}});
  }
}

Result<raft::Snapshot> Snapshotter::load_newest() {
  TRUSS_ASSIGN(const auto marks, list());
  for (const raft::SnapshotMark& mark : marks) {
    const std::string name = snap_file_name(mark);
    auto snapshot = read_snap_file(fs_, dir_, mark);
    if (snapshot || snapshot.error().code != Code::kCorruption) return snapshot;
    set_aside(name, snapshot.error());
  }
  return fail(Code::kNotFound, dir_ + ": no usable .snap file");
}

Result<raft::Snapshot> Snapshotter::load_recorded(std::vector<raft::SnapshotMark> marks) {
  std::ranges::sort(marks, std::greater());
  for (const raft::SnapshotMark& mark : marks) {
    auto snapshot = read_snap_file(fs_, dir_, mark);
    if (!snapshot && snapshot.error().code == Code::kNotFound) continue;
    if (snapshot || snapshot.error().code != Code::kCorruption) return snapshot;
    log_.warn("failed to read a snap file", {{"path", join_path(dir_, snap_file_name(mark))},
                                             {"error", snapshot.error().message}});
  }
  return raft::Snapshot();
}

Result<> Snapshotter::remove_orphans() {
  TRUSS_ASSIGN(const auto names, fs_.list(dir_));
  for (const std::string& name : names) {
    if (own_file_kind(name) != OwnFile::kTemporary) continue;
    if (fs_.stat(join_path(dir_, name)).value_or(FileInfo()).directory) continue;
    log_.info("removed a temporary file left by an interrupted operation",
              {{"path", join_path(dir_, name)}});
    TRUSS_TRY(fs_.remove(join_path(dir_, name)));
  }
  return {};
}

Result<> Snapshotter::release_databases(raft::Index index) {
  TRUSS_ASSIGN(const auto names, fs_.list(dir_));
  for (const std::string& name : names) {
    const auto database = parse_snap_db_file_name(name);
    if (database && *database < index) TRUSS_TRY(fs_.remove(join_path(dir_, name)));
  }
  return {};
}

Result<std::vector<std::string>> Snapshotter::purge(std::uint32_t max_files,
                                                    raft::Index older_root) {
  std::vector<std::string> removed;
  if (max_files == 0) return removed;
  TRUSS_ASSIGN(auto marks, list());
  while (marks.size() > max_files && marks[marks.size() - 2].index <= older_root) {
    removed.push_back(snap_file_name(marks.back()));
    marks.pop_back();
  }
  TRUSS_ASSIGN(auto names, fs_.list(dir_));
  std::erase_if(names, [](const std::string& name) { return !parse_snap_db_file_name(name); });
  const std::size_t databases = names.size() - std::min<std::size_t>(names.size(), max_files);
  for (std::size_t i = 0; i < databases; ++i) {
    // A database that is ahead of the member's own may be about to be installed.
    if (*parse_snap_db_file_name(names[i]) <= older_root) removed.push_back(names[i]);
  }
  for (const std::string& name : removed) TRUSS_TRY(fs_.remove(join_path(dir_, name)));
  return removed;
}

}  // namespace truss::snap
