
#include "truss/common/own_files.h"
#include "truss/recovery/snap_files.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/snapshotter.h"
#include "truss/wal/wal.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {

Result<LogLock> LogLock::take(FileSystem& fs, const DataDir& dir) {
  LogLock out;
  TRUSS_ASSIGN(const auto names, segments_of(fs, dir.wal));
  for (const auto& name : names) {
    const std::string path = join_path(dir.wal, name.file_name());
    TRUSS_ASSIGN(auto file, fs.open(path, {.write = true}));
    TRUSS_TRY(file->try_lock(LockKind::kOfd, true));
    out.files_.push_back(std::move(file));
  }
  return out;
}

Result<tool::Unfinished> NewLog::write(const Services& env, const Evidence& evidence) const {
  constexpr std::uint64_t kLeastSegmentBytes = 256 << 10;
  constexpr std::uint64_t kBatchBytes = 1 << 20;
  TRUSS_TRY(env.names.check_exchangeable(evidence.paths.wal));
  const std::string path = path_of(evidence.paths);
  const auto make = [&](std::uint64_t bytes) -> Result<std::unique_ptr<wal::Wal>> {
    TRUSS_TRY(remove_own_directory(env.fs, path));  // of a run that was broken off
    // The member writes the sync record when it has started.
    return wal::Wal::create(env.fs, env.process, path, wal::encode_identity(identity),
                            {.segment_bytes = bytes, .sync_record = false});
  };
  auto made = make(segment_bytes);
  // What is set aside for later entries needn't be there on a full disk.
  if (!made && made.error().code == Code::kResourceExhausted) made = make(kLeastSegmentBytes);
  TRUSS_ASSIGN(const auto log, std::move(made));
  tool::Unfinished unfinished(path);
  if (base.mark.index > Index(0))
    log->save_snapshot(base.mark, base.conf_state ? &*base.conf_state : nullptr);
  std::vector<raft::Entry> batch;
  std::uint64_t bytes = 0;
  TRUSS_TRY(
      entry_source(env.fs, evidence, {base.mark.index + 1, last})([&](const raft::Entry& entry) {
        const bool drops = drops_conf_changes && entry.type != raft::EntryType::kNormal;
        batch.push_back(drops ? raft::Entry{.term = entry.term, .index = entry.index} : entry);
        bytes += entry.data.size();
        if (bytes >= kBatchBytes) {
          log->save({}, batch);
          batch.clear();
          bytes = 0;
        }
        return Result<>();
      }));
  if (!batch.empty()) log->save({}, batch);
  log->append(state, {});
  log->sync();
  log->close();
  return unfinished;
}

std::string free_name(FileSystem& fs, const std::string& path) {
  for (int n = 1;; ++n) {
    std::string out = path + "." + std::to_string(n);
    if (!exists(fs, out)) return out;
  }
}

std::string unused_path(FileSystem& fs, const std::string& path) {
  return exists(fs, path) ? free_name(fs, path) : path;
}

Result<> exchange_logs(const Services& env, const std::string& wal, const std::string& other) {
  FileSystem& fs = env.fs;
  TRUSS_ASSIGN(auto foreign, fs.list(wal));
  // Every reader takes a name that ends in `.wal` for a part of the log.
  std::erase_if(
      foreign, [](const std::string& name) { return is_wal_file(name) || name.ends_with(".wal"); });
  TRUSS_TRY(env.names.exchange(other, wal));
  TRUSS_TRY(fs.sync_dir(parent_path(wal)));
  for (const std::string& name : foreign) {
    const std::string place = join_path(wal, name);
    if (!exists(fs, place)) TRUSS_TRY(fs.rename(join_path(other, name), place));
  }
  return foreign.empty() ? Result<>() : fs.sync_dir(wal);
}

Result<> NewLog::put_in_place(const Services& env, const DataDir& dir, const std::string& kept) {
  // Between the steps, the old WAL has the name of an unfinished one.
  const tool::InterruptGuard guard;
  TRUSS_TRY(env.names.keep_owner(dir.wal, path_of(dir)));
  TRUSS_TRY(exchange_logs(env, dir.wal, path_of(dir)));
  TRUSS_TRY(env.fs.rename(path_of(dir), kept));
  return env.fs.sync_dir(parent_path(dir.wal));
}

apply::EntrySource entry_source(FileSystem& fs, const Evidence& evidence, IndexRange range) {
  return [&fs, &evidence, range](const apply::EntryVisit& visit) -> Result<> {
    std::vector<wal::SegmentName> names;
    for (const SegmentFacts& segment : evidence.segments) names.push_back(segment.name);
    Result<> status;
    Index next = range.first;
    // Skips the entries that later records have replaced.
    const auto take = [&](const LogEntry& entry) {
      if (entry.index == next && next <= range.last && evidence.has_entry({next, entry.term})) {
        if (status) status = visit({entry.term, next, entry.type, SharedBytes::copy(entry.data)});
        ++next;
      }
      return next <= range.last;
    };
    // The names say in which segment the range begins. If they are wrong, all segments are read.
    if (const auto later = segments_from(names, next); evidence.faults.empty() && later != names)
      TRUSS_TRY(each_entry(fs, evidence.paths, take, {}, nullptr, later));
    if (next <= range.last) TRUSS_TRY(each_entry(fs, evidence.paths, take, {}, nullptr, names));
    if (next > range.last) return status;
    return fail(Code::kCorruption, "the WAL changed while it was being read: entry " +
                                       std::to_string(next.value()) + " is now missing");
  };
}

Result<> apply_entries(FileSystem& fs, const std::string& path, const apply::EntrySource& entries,
                       const apply::Rollback& rollback, const apply::RevisionObserver& observe) {
  ThreadRuntime runtime;
  SystemProcess process;
  NullLogger logger;
  return apply::apply_offline({runtime, fs, process, logger, path}, entries, rollback, observe);
}

Result<raft::ConfState> save_snapshot(const Services& env, const DataDir& dir,
                                      raft::SnapshotMark mark,
                                      const snap::V2Membership& membership) {
  const raft::Snapshot snapshot = recovery::make_snapshot(mark, membership);
  NullLogger log;
  TRUSS_TRY(snap::Snapshotter(env.fs, log, dir.snap).save(snapshot));
  TRUSS_TRY(env.names.keep_owner(dir.db, join_path(dir.snap, snap::snap_file_name(mark))));
  return snapshot.metadata.conf_state;
}

}  // namespace truss::waltool
