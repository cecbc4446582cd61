#include "consensus/replication/wal_thread.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "consensus/replication/unsynced_appends.h"
#include "truss/common/check.h"
#include "truss/common/space_claims.h"
#include "truss/wal/maintenance.h"

/// Each turn() takes the queued jobs, writes them, syncs once if any of them needs it, and reports
/// them to the listener. A gate is a when_synced() caller, such as a database commit, that waits
/// until the WAL durably records an index as committed. A "noted" hard state differs only in its
/// commit index, so it is written with the next turn and causes no sync.
namespace truss::server {
namespace {

constexpr Duration kSlowSync = std::chrono::seconds(1);
constexpr Duration kDeletionCheck = std::chrono::seconds(1);
constexpr Duration kPauseOnFullDisk = std::chrono::milliseconds(50);

/// A start reads all entries after the last snapshot from the disk into memory, so their size must
/// be bounded as well as their number.
constexpr std::uint64_t kWalBytesPerSnapshot = 16 << 20;

/// Removes and returns the oldest jobs that may share one sync.
std::vector<WalThread::Job> take_jobs_of_one_sync(std::vector<WalThread::Job>& queue) {
  std::uint64_t bytes = 0;
  for (auto job = queue.begin(); job != queue.end(); ++job) {
    bytes += UnsyncedAppends::size_of(job->entries);
    if (job == queue.begin() || bytes <= UnsyncedAppends::kMaxBytesPerSync) continue;
    std::vector<WalThread::Job> taken(std::make_move_iterator(queue.begin()),
                                      std::make_move_iterator(job));
    queue.erase(queue.begin(), job);
    return taken;
  }
  return std::exchange(queue, {});
}

}  // namespace

WalThread::WalThread(Parts parts)
    : executor_(parts.executor),
      clock_(parts.member.clock()),
      process_(parts.member.env.process),
      owner_(parts.member),
      logger_(parts.member.logger()),
      status_(parts.member.status),
      wal_(std::move(parts.wal)),
      last_state_(parts.last_state),
      snapshotter_(parts.member.env.files, logger_, parts.member.dir.snap),
      conf_state_in_log_(parts.member.level >= CompatLevel::k35) {
  snapshotter_.measure(clock_, status_.snap_metrics);
}

/// The first check runs before the start returns, so that it sees the directory in its place.
void WalThread::start() {
  if (!owner_.env.is_deleted) return;
  wal_->cut_only_if([this] { return !check_deletion(); });
  watch_for_deletion();
}

void WalThread::watch_for_deletion() {
  check_deletion();
  executor_.post_at(clock_.now() + kDeletionCheck, [this] { watch_for_deletion(); });
}

/// Returns whether the WAL has been deleted. Every step that needs a new file calls this first,
/// because its failure would end the process, which may hold the last copy of the data.
bool WalThread::check_deletion() {
  if (!owner_.env.is_deleted) return false;
  const bool deleted = owner_.env.is_deleted(wal_->tail_path());
  if (status_.wal_deleted.exchange(deleted) != deleted) {
    owner_.health.report(Fault::kDeletedWal, deleted ? Condition::kFailing : Condition::kHealthy);
    if (deleted) {
      logger_.error(
          "the WAL has been deleted, so this member rejects writes, and loses its data when it "
          "stops; unless the other members are healthy, run `etcdctl snapshot save` on it now; "
          "then replace the member or restore that snapshot (see docs/guides/troubleshooting.md)",
          {{"path", wal_->tail_path()}});
    }
  }
  return deleted;
}

void WalThread::append(Job job) {
  {
    std::lock_guard lock(mutex_);
    jobs_.push_back(std::move(job));
    if (std::exchange(scheduled_, true)) return;
  }
  executor_.dispatch([this] { turn(); });
}

void WalThread::note(const raft::HardState& state) {
  if (state.empty()) return;
  std::lock_guard lock(mutex_);
  noted_ = state;
}

void WalThread::when_synced(std::uint64_t index, Task done) {
  {
    std::unique_lock lock(mutex_);
    if (!finished_) {
      new_gates_.push_back({raft::Index(index), std::move(done)});
      if (std::exchange(scheduled_, true)) return;
      lock.unlock();
      return schedule();
    }
  }
  done();
}

void WalThread::save_snapshot(raft::Snapshot snapshot, Task done) {
  executor_.post([this, snapshot = std::move(snapshot), done = std::move(done)]() mutable {
    if (check_deletion()) return;
    if (const auto written = try_write_snapshot(snapshot); !written) {
      return logger_.warn("skipped a raft snapshot because the disk is full",
                          {{"error", written.error().message}});
    }
    release_to(snapshot.metadata.index);
    done();
  });
}

void WalThread::snapshot_installed(raft::Index index) {
  executor_.post([this, index] {
    release_to(index);
    if (const auto gone = snapshotter_.release_databases(index); !gone) {
      logger_.warn("failed to delete obsolete snapshot databases (.snap.db files)",
                   {{"error", gone.error().message}});
    }
  });
}

void WalThread::release_to(raft::Index snapshot) {
  TRUSS_CHECK(executor_.is_current());
  TRUSS_CHECK(snapshot <= recorded_snapshot_,
              "segments would be released before their snapshot is saved");
  wal_->release_to(snapshot);
}

/// Must be called without the lock, because the executor that it wakes needs the lock immediately.
void WalThread::schedule() {
  executor_.post([this] { turn(); });
}

void WalThread::turn() {
  TRUSS_CHECK(executor_.is_current());
  raft::HardState noted;
  std::vector<Job> jobs;
  bool jobs_remain = false;
  {
    std::lock_guard lock(mutex_);
    std::swap(noted, noted_);
    jobs = take_jobs_of_one_sync(jobs_);
    jobs_remain = !jobs_.empty();
    scheduled_ = jobs_remain;
    for (Gate& gate : new_gates_) gates_.push_back(std::move(gate));
    new_gates_.clear();
  }
  bool must_sync = false;
  write_noted(noted);
  auto job = jobs.begin();
  for (; job != jobs.end(); ++job) {
    const Result<> written = write(*job);
    if (!written && owner_.config.disk_reserve_bytes == 0) process_.fatal(written.error().message);
    if (!written) break;
    must_sync |= needs_sync(*job);
  }
  // Raft has already accepted a received snapshot, so it and all later jobs must wait for space.
  const bool lacks_space = job != jobs.end();
  if (lacks_space) {
    const std::lock_guard lock(mutex_);
    jobs_.insert(jobs_.begin(), std::make_move_iterator(job), std::make_move_iterator(jobs.end()));
    jobs.erase(job, jobs.end());
    // Retry after a pause, unless another thread has scheduled a turn. If jobs remained above, this
    // turn set `scheduled_` itself, so no other turn is scheduled.
    if (!std::exchange(scheduled_, true) || jobs_remain)
      executor_.post_at(clock_.now() + kPauseOnFullDisk, [this] { turn(); });
  }
  if (must_sync) sync();
  TRUSS_CHECK(
      !wal_->dirty() || std::ranges::all_of(jobs, [](const Job& j) { return j.entries.empty(); }),
      "an entry would be acknowledged before its sync");
  TRUSS_CHECK(last_state_.term == synced_state_.term && last_state_.vote == synced_state_.vote,
              "a vote would be cast before its sync");
  if (!jobs.empty()) listener_->appended(std::move(jobs));
  note_counts();
  // This is a separate task, so that finished jobs do not wait for a sync that only a gate needs.
  if (!gates_.empty()) executor_.post([this] { open_gates(); });
  if (jobs_remain && !lacks_space) schedule();
}

void WalThread::sync() {
  const MonoTime start = clock_.now();
  wal_->sync();
  synced_state_ = last_state_;
  const Duration took = clock_.now() - start;
  status_.wal_sync_durations.add(took);
  owner_.io_budget->record_wal_sync(start, start + took);
  // The rate limit returns the number of suppressed warnings, or nullopt to suppress this one.
  const auto suppressed = took > kSlowSync ? slow_syncs_.admit(start + took) : std::nullopt;
  if (!suppressed) return;
  logger_.warn("slow fdatasync",
               {{"took", std::chrono::duration<double>(took).count()},
                {"expected-duration", std::chrono::duration<double>(kSlowSync).count()},
                {"suppressed", *suppressed}});
}

Result<> WalThread::write(Job& job) {
  if (!job.snapshot.empty()) {
    TRUSS_TRY(try_write_snapshot(job.snapshot));
    wal_->commit_snapshot(job.state);
  }
  const ScopedTime timed(clock_, status_.wal_write_durations);
  wal_->append(job.state, job.entries);
  return {};
}

void WalThread::write_noted(const raft::HardState& state) {
  if (state.empty()) return;
  wal_->append(state, {});
  last_state_ = state;
}

/// As in etcd, entries, a new vote and a new term need a sync, but a new commit index does not.
/// Also records the job's hard state in `last_state_`.
bool WalThread::needs_sync(const Job& job) {
  const bool moved = !job.state.empty() &&
                     (job.state.term != last_state_.term || job.state.vote != last_state_.vote);
  if (!job.state.empty()) last_state_ = job.state;
  return moved || !job.entries.empty() || !job.snapshot.empty();
}

/// Returns whether entries are queued. The next turn then syncs anyway, and a sync for the gates
/// alone would only delay it. Entries after a snapshot do not count, because the snapshot may have
/// to wait for disk space.
bool WalThread::entries_are_queued() {
  const std::lock_guard lock(mutex_);
  const auto snapshot =
      std::ranges::find(jobs_, false, [](const Job& job) { return job.snapshot.empty(); });
  return std::any_of(jobs_.begin(), snapshot, [](const Job& job) { return !job.entries.empty(); });
}

/// Runs the callbacks of the gates whose index is durable, after a sync if some gate needs one.
void WalThread::open_gates() {
  TRUSS_CHECK(executor_.is_current());
  if (gates_.empty()) return;
  const auto covered = [this](const Gate& gate) {
    return gate.index <= std::min(wal_->durable_index(), wal_->durable_commit());
  };
  const bool waiting = !std::all_of(gates_.begin(), gates_.end(), covered);
  if (waiting && wal_->dirty() && !entries_are_queued()) sync();
  note_counts();
  const auto open = std::stable_partition(gates_.begin(), gates_.end(), std::not_fn(covered));
  std::vector<Gate> ready(std::make_move_iterator(open), std::make_move_iterator(gates_.end()));
  gates_.erase(open, gates_.end());
  for (Gate& gate : ready) gate.done();
}

Result<> WalThread::try_write_snapshot(const raft::Snapshot& snapshot) {
  const raft::SnapshotMetadata& meta = snapshot.metadata;
  const raft::SnapshotMark mark{meta.index, meta.term};
  if (auto saved = snapshotter_.save(snapshot); !saved) {
    const Unexpected failure = fail(
        "cannot save the snapshot at index " + std::to_string(meta.index.value()), saved.error());
    if (owner_.env.reserve == nullptr || !is_out_of_space(saved.error())) {
      process_.fatal(failure.error().message);
    }
    return failure;
  }
  wal_->save_snapshot(mark, conf_state_in_log_ ? &meta.conf_state : nullptr);
  TRUSS_CHECK(!wal_->dirty(), "the snapshot record is not synced");
  recorded_snapshot_ = std::max(recorded_snapshot_, meta.index);
  return {};
}

/// Publishes the WAL's counters, and requests a snapshot whenever the WAL has grown by `step`.
void WalThread::note_counts() {
  const raft::Index synced = std::min(wal_->durable_index(), wal_->durable_commit());
  if (synced.value() > status_.synced_commit) status_.synced_commit = synced.value();
  status_.wal_syncs.store(wal_->syncs(), std::memory_order_relaxed);
  const std::uint64_t written = wal_->bytes_written();
  const std::uint64_t before = status_.wal_bytes.exchange(written, std::memory_order_relaxed);
  // The step is 8 to 16 MiB, depending on how much log the member keeps for slow followers.
  const std::uint64_t step = std::clamp(2 * owner_.config.snapshot_catchup_bytes,
                                        kWalBytesPerSnapshot / 2, kWalBytesPerSnapshot);
  if (written / step > before / step) status_.snapshot_wanted = true;
}

void WalThread::finish() {
  std::vector<Gate> open = std::move(gates_);
  {
    std::lock_guard lock(mutex_);
    finished_ = true;
    write_noted(std::exchange(noted_, {}));
    for (Job& job : jobs_) {
      // Opening the gates would let the database get ahead of the WAL.
      if (const Result<> written = write(job); !written) process_.fatal(written.error().message);
    }
    jobs_.clear();
    for (Gate& gate : new_gates_) open.push_back(std::move(gate));
    new_gates_.clear();
    // The lock is held through the sync, because when_synced() no longer waits once it is released.
    if (wal_->dirty()) sync();
    status_.synced_commit = UINT64_MAX;  // Everything that raft has handed out is synced.
  }
  gates_.clear();
  for (Gate& gate : open) gate.done();
}

void WalThread::close() { wal_->close(); }

}  // namespace truss::server
