#include <algorithm>

#include "truss/common/own_files.h"
#include "truss/recovery/snap_files.h"
#include "truss/snap/snap_file.h"
#include "truss/snap/snapshotter.h"
#include "truss/snap/v2_store.h"
#include "truss/tool/unfinished.h"
#include "truss/wal/wal.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {

using raft::Index;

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

Result<NewLog> NewLog::create(FileSystem& fs, tool::Names& names, Process& process,
                              const DataDir& dir, const wal::Identity& identity,
                              raft::SnapshotMark base, const raft::ConfState* conf_state,
                              std::uint64_t segment_bytes) {
  constexpr std::uint64_t kLeastSegmentBytes = 256 << 10;
  TRUSS_TRY(names.check_exchangeable(dir.wal));
  const std::string path = path_of(dir);
  const auto make = [&](std::uint64_t bytes) -> Result<std::unique_ptr<wal::Wal>> {
    TRUSS_TRY(remove_own_directory(fs, path));  // of a run that was broken off
    wal::Options options;
    options.segment_bytes = bytes;
    options.sync_record = false;  // The member writes it when it has started.
    return wal::Wal::create(fs, process, path, wal::encode_identity(identity), options);
  };
  auto made = make(segment_bytes);
  // What is set aside for later entries needn't be there on a full disk.
  if (!made && made.error().code == Code::kResourceExhausted) made = make(kLeastSegmentBytes);
  TRUSS_ASSIGN(auto wal, std::move(made));
  if (base.index > Index(0)) wal->save_snapshot(base, conf_state);
  return NewLog(fs, names, dir, base, std::move(wal));
}

Result<> NewLog::copy(const Evidence& evidence, Index last, bool drop_conf_changes) {
  constexpr std::uint64_t kBatchBytes = 1 << 20;
  std::vector<raft::Entry> batch;
  std::uint64_t bytes = 0;
  const auto take = [&](const raft::Entry& entry) {
    const bool drops = drop_conf_changes && entry.type != raft::EntryType::kNormal;
    batch.push_back(drops ? raft::Entry{.term = entry.term, .index = entry.index} : entry);
    bytes += entry.data.size();
    if (bytes >= kBatchBytes) {
      wal_->save({}, batch);
      batch.clear();
      bytes = 0;
    }
    return Result<>();
  };
  TRUSS_TRY(entry_source(fs_, dir_, evidence, {base_.index + 1, last})(take));
  if (!batch.empty()) wal_->save({}, batch);
  return {};
}

Result<> NewLog::finish(const raft::HardState& state) {
  wal_->append(state, {});
  wal_->sync();
  wal_->close();
  wal_.reset();
  return {};
}

std::string NewLog::path_of(const DataDir& dir) { return dir.wal + ".walctl-tmp"; }

std::string free_name(FileSystem& fs, const std::string& path) {
  for (int n = 1;; ++n) {
    std::string out = path + "." + std::to_string(n);
    if (!exists(fs, out)) return out;
  }
}

std::string unused_path(FileSystem& fs, const std::string& path) {
  return exists(fs, path) ? free_name(fs, path) : path;
}

Result<> exchange_logs(FileSystem& fs, tool::Names& names, const std::string& wal,
                       const std::string& other) {
  TRUSS_ASSIGN(auto foreign, fs.list(wal));
  // Every reader takes a name that ends in `.wal` for a part of the log.
  std::erase_if(
      foreign, [](const std::string& name) { return is_wal_file(name) || name.ends_with(".wal"); });
  TRUSS_TRY(names.exchange(other, wal));
  TRUSS_TRY(fs.sync_dir(parent_path(wal)));
  for (const std::string& name : foreign) {
    const std::string place = join_path(wal, name);
    if (!exists(fs, place)) TRUSS_TRY(fs.rename(join_path(other, name), place));
  }
  return foreign.empty() ? Result<>() : fs.sync_dir(wal);
}

Result<> NewLog::put_in_place(const std::string& kept) {
  // Between the steps, the old WAL has the name of an unfinished one.
  const tool::InterruptGuard guard;
  const std::string path = path_of(dir_);
  TRUSS_TRY(names_.keep_owner(dir_.wal, path));
  TRUSS_TRY(exchange_logs(fs_, names_, dir_.wal, path));
  TRUSS_TRY(fs_.rename(path, kept));
  return fs_.sync_dir(parent_path(dir_.wal));
}

apply::EntrySource entry_source(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                IndexRange range) {
  return [&fs, &dir, &evidence, range](const apply::EntryVisit& visit) -> Result<> {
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
    auto first = names.begin();
    while (evidence.faults.empty() && names.end() - first > 1 && first[1].first_index <= next)
      ++first;
    if (first != names.begin()) TRUSS_TRY(each_entry_of(fs, dir, {first, names.end()}, take));
    if (next <= range.last) TRUSS_TRY(each_entry_of(fs, dir, names, take));
    if (next > range.last) return status;
    return fail(Code::kCorruption, "the WAL changed while it was being read: entry " +
                                       std::to_string(next.value()) + " is now missing");
  };
}

Result<raft::ConfState> save_snapshot(FileSystem& fs, tool::Names& names, const DataDir& dir,
                                      raft::SnapshotMark mark,
                                      const snap::V2Membership& membership) {
  const raft::Snapshot snapshot = recovery::make_snapshot(mark, membership);
  NullLogger log;
  TRUSS_TRY(snap::Snapshotter(fs, log, dir.snap).save(snapshot));
  TRUSS_TRY(names.keep_owner(dir.db, join_path(dir.snap, snap::snap_file_name(mark))));
  return snapshot.metadata.conf_state;
}

}  // namespace truss::waltool
