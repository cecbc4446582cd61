#include "log_directory.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "truss/common/check.h"
#include "truss/common/space_claims.h"
#include "truss/wal/maintenance.h"
#include "truss/wal/segment.h"
#include "truss/wal/sync_record.h"

namespace truss::replica {
namespace {

/// Unlike a failed sync, these errors leave the files in a known state.
bool is_shortage(const Error& error) {
  return is_out_of_space(error) || error.sys_errno == EMFILE || error.sys_errno == ENFILE;
}

}  // namespace

Result<> LogDirectory::open(const Options& options, ByteView metadata, const SnapshotCheck& check) {
  Options unrecorded = options;
  unrecorded.wal.sync_record = false;  // The record starts once the directory has been accepted.
  if (wal::has_wal(files_, dir_)) {
    std::string rejection;
    TRUSS_ASSIGN(const raft::Snapshot snapshot, load_snapshot(check, rejection));
    Result<> recovered = recover(unrecorded, metadata, snapshot);
    if (!recovered && recovered.error().code == Code::kCorruption && !rejection.empty())
      return lost(rejection);
    TRUSS_TRY(std::move(recovered));
  } else {
    TRUSS_TRY(create(unrecorded, metadata));
  }
  wal_->record_syncs();
  return {};
}

Unexpected LogDirectory::lost(const std::string& what) const {
  return fail(
      Code::kCorruption,
      dir_ + ": " + what + "; put the files back, or replace this node with one that has a new ID");
}

Result<> LogDirectory::create(const Options& options, ByteView metadata) {
  const auto snapshots = snapshots_.list();
  if (!snapshots && snapshots.error().code != Code::kNotFound) return Unexpected(snapshots.error());
  const bool has_run = (snapshots && !snapshots->empty()) || wal::read_sync_record(files_, dir_) ||
                       options.raft.applied > raft::Index();
  if (has_run) return lost("the WAL is missing");
  if (!options.create_if_missing) {
    return fail(Code::kNotFound,
                dir_ +
                    ": the directory has no raft log; set create_if_missing only if this node has "
                    "never run, and otherwise replace the node with one that has a new ID");
  }
  TRUSS_ASSIGN(wal_, wal::Wal::create(files_, process_, dir_, metadata, options.wal));
  return {};
}

Result<raft::Snapshot> LogDirectory::load_snapshot(const SnapshotCheck& check,
                                                   std::string& rejection) {
  TRUSS_ASSIGN(const auto records, wal::valid_snapshots(files_, dir_));
  std::vector<raft::SnapshotMark> marks;
  for (const wal::SnapshotRecord& record : records) marks.push_back(record.mark);
  for (;;) {
    TRUSS_ASSIGN(raft::Snapshot snapshot, snapshots_.load_recorded(marks));
    const Result<> usable = check && !snapshot.empty() ? check(snapshot) : Result<>();
    if (usable) return snapshot;
    if (usable.error().code != Code::kCorruption) return Unexpected(usable.error());
    logger_.warn("cannot start from a snapshot", {{"error", usable.error().message}});
    if (rejection.empty()) rejection = usable.error().message;
    std::erase_if(marks, [&](const auto& mark) { return mark.index >= snapshot.metadata.index; });
  }
}

Result<> LogDirectory::check_owner(ByteView stored, ByteView expected) const {
  if (stored == expected) return {};
  TRUSS_ASSIGN(const wal::Identity owner, wal::decode_identity(stored));
  if (owner == wal::decode_identity(expected)) {
    return fail(Code::kFailedPrecondition,
                dir_ + ": the directory belongs to a replica::Node; open it with Node::open()");
  }
  return fail(Code::kFailedPrecondition, dir_ + ": the directory belongs to node " +
                                             std::to_string(owner.node_id.value()) +
                                             " of cluster " + std::to_string(owner.cluster_id) +
                                             "; check the IDs and the path");
}

Result<> LogDirectory::recover(const Options& options, ByteView metadata,
                               const raft::Snapshot& snapshot) {
  const raft::SnapshotMark from{snapshot.metadata.index, snapshot.metadata.term};
  auto opened = wal::open_and_read(files_, process_, dir_, from, options.wal);
  if (!opened && opened.error().code == Code::kNotFound)
    return lost("no intact .snap file matches the start of the WAL");
  if (!opened) return Unexpected(opened.error());
  wal::ReadResult& log = opened->contents;
  TRUSS_TRY(check_owner(log.metadata, metadata));
  // A crash has interrupted the first write, so the node bootstraps again.
  if (log.hard_state.empty() && !options.members.empty()) log.entries.clear();
  const bool raised = wal::commit_applied(log, options.raft.applied);
  if (log.hard_state.commit > from.index + log.entries.size()) {
    return lost("neither the WAL nor a snapshot has the committed entry " +
                std::to_string(log.hard_state.commit.value()) +
                (raised ? ", which the application's state says that it has applied (a new "
                          "directory needs an empty state)"
                        : ""));
  }
  wal_ = std::move(opened->wal);
  if (raised) wal_->append(log.hard_state, {});
  if (!snapshot.empty()) entries_.replace(snapshot);
  entries_.memory().adopt(log.entries);
  entries_.memory().set_hard_state(log.hard_state);
  return {};
}

Result<> LogDirectory::save(const raft::Ready& ready) {
  if (!ready.snapshot.empty()) TRUSS_TRY(save_snapshot(ready.snapshot));
  wal_->save(ready.hard_state.value_or(raft::HardState()), ready.entries);
  if (!ready.snapshot.empty()) {
    purge(ready.snapshot.metadata.index);
    entries_.replace(ready.snapshot);
  }
  entries_.memory().append(ready.entries);
  if (ready.hard_state) entries_.memory().set_hard_state(*ready.hard_state);
  return {};
}

void LogDirectory::sync_commit_index() {
  if (wal_->dirty()) wal_->sync();
}

void LogDirectory::close() {
  if (wal_) std::exchange(wal_, nullptr)->close();
}

Result<> LogDirectory::add_snapshot(const raft::Snapshot& snapshot, raft::Index keep_after) {
  TRUSS_TRY(save_snapshot(snapshot));
  purge(keep_after);
  entries_.set_snapshot(snapshot);
  return {};
}

Result<> LogDirectory::compact(const raft::Snapshot& snapshot, const Options& options) {
  if (snapshot.data.size() > kMaxSnapshotBytes) {
    return fail(Code::kResourceExhausted, dir_ +
                                              ": the snapshot exceeds the limit of 256 MiB, so the "
                                              "log grows and no node can join; shrink the state");
  }
  const raft::SnapshotMetadata& meta = snapshot.metadata;
  TRUSS_TRY(add_snapshot(snapshot, meta.index));
  if (meta.index - entries_.memory().first_index() >= options.catch_up_entries) {
    TRUSS_CHECK(entries_.memory().compact(meta.index - options.catch_up_entries).has_value());
  }
  entries_.memory().shed(meta.index, options.catch_up_bytes);
  return {};
}

Result<> LogDirectory::save_snapshot(const raft::Snapshot& snapshot) {
  const raft::SnapshotMetadata& meta = snapshot.metadata;
  if (const Result<> saved = snapshots_.save(snapshot); !saved) {
    const Unexpected failure = fail(
        "cannot save the snapshot at index " + std::to_string(meta.index.value()), saved.error());
    if (!is_shortage(saved.error())) process_.fatal(failure.error().message);
    return failure;
  }
  wal_->save_snapshot({meta.index, meta.term}, &meta.conf_state);
  return {};
}

/// Runs when a new snapshot is durable, and `entries_` still has the previous one.
void LogDirectory::purge(raft::Index keep_after) {
  const raft::Index previous = snapshot().metadata.index;
  const raft::Index oldest_needed = std::min(previous, keep_after);
  wal_->release_to(oldest_needed);
  auto removed = wal::purge(files_, dir_, {.max_wals = 1, .older_root = oldest_needed});
  if (removed) removed = snapshots_.purge(2, previous);
  if (!removed) logger_.warn("failed to purge old files", {{"error", removed.error().message}});
}

}  // namespace truss::replica
