#include "backend/backend_impl.h"
#include "truss/bolt/borrowed_values.h"
#include "truss/common/check.h"
#include "truss/common/space_claims.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"

/// How the open batch becomes a bolt transaction: closed, passed through the WAL gate, written.
namespace truss::mvcc {

void Backend::Impl::wrote_locked(std::size_t bytes) {
  TRUSS_CHECK(!shut, "write to a closed backend");
  open->bytes += bytes;
  if (++open->operations == 1) {
    open->timer = executor.post_at(
        clock.now() + options.batch_interval,
        [impl = shared_from_this(), batch = open.get()] { impl->timer_fired(batch); });
  }
  if (holds > 0 || !is_full_locked()) return;
  close_wanted = true;
  try_close_locked();
}

void Backend::Impl::timer_fired(const Batch* batch) {
  std::unique_lock lock(mutex);
  open->timer = open.get() == batch ? TimerId::kNone : open->timer;
  if (open.get() != batch || !open->dirty()) return;
  close_wanted = true;
  try_close_locked();
}

void Backend::Impl::try_close_locked() {
  if (!can_close_locked()) return;
  close_wanted = false;
  if (open->timer != TimerId::kNone) executor.cancel(std::exchange(open->timer, TimerId::kNone));
  open->consistent_index = consistent_index;
  open->term = term;
  batched_index = consistent_index;
  closed.push_back(std::exchange(open, std::make_shared<Batch>()));
  if (!committing) start_commit_locked();
}

void Backend::Impl::start_commit_locked() {
  committing = true;
  const std::uint64_t index = closed.front()->consistent_index;
  // Posted, not called: the gate may answer at once, and the lock is held here.
  post([impl = shared_from_this(), index] { impl->pass_gate(index); });
}

void Backend::Impl::pass_gate(std::uint64_t index) {
  WalGate* gate_now = nullptr;
  {
    std::shared_lock lock(mutex);
    if (index > committed_index) gate_now = gate;
  }
  if (!gate_now) return commit_front();
  gate_now->when_synced(
      index, [impl = shared_from_this()] { impl->post([impl] { impl->commit_front(); }); });
}

void Backend::Impl::commit_front() {
  TRUSS_CHECK(executor.is_current());
  std::shared_ptr<Batch> batch;
  {
    std::shared_lock lock(mutex);
    batch = closed.front();
  }
  TRUSS_CHECK(
      options.synced_commit == nullptr ||
          batch->consistent_index <= std::max(committed_index, options.synced_commit->load()),
      "the database would be ahead of the WAL");
  drop_file_view();
  const MonoTime start = clock.now();
  in_use_before_commit = db->stats().in_use_bytes;
  const Result<> written = write_batch(*batch);
  if (written) unwritten_bytes -= batch->record_bytes;
  in_use_before_commit = UINT64_MAX;
  if (!written) {
    if (is_out_of_space(written.error())) return wait_for_space();
    if (written.error().code == Code::kCorruption && options.on_corrupt_commit)
      options.on_corrupt_commit(written.error().message);
    process.fatal("backend commit: " + written.error().message);
  }
  metrics.commits.add(clock.now() - start);
  std::vector<Task> waiters, room;
  std::function<void(std::uint64_t)> notify;
  std::shared_ptr<const FileView> old;  // without the batch: gone with it
  {
    std::unique_lock lock(mutex);
    closed.pop_front();
    old.swap(file_view);
    committed_index = std::max(committed_index, batch->consistent_index);
    waiters.swap(batch->waiters);
    room.swap(room_waiters);
    notify = listener;
    committing = false;
    if (close_wanted) try_close_locked();
    if (!committing && !closed.empty()) start_commit_locked();
  }
  defragment_when_idle();
  if (notify) notify(batch->consistent_index);
  for (Task& task : waiters) task();
  for (Task& task : room) task();
}

/// The commit was rolled back before it wrote anything. Its batch stays readable in memory and is
/// durable in the WAL, so the commit can be retried, or left to the next start.
void Backend::Impl::wait_for_space() {
  constexpr Duration kRetryPause = std::chrono::milliseconds(100);
  drop_file_view();
  end_close();
  executor.post_at(clock.now() + kRetryPause,
                   [impl = shared_from_this()] { impl->commit_front(); });
}

void Backend::Impl::end_close() {
  std::unique_lock lock(mutex);
  Task done = std::exchange(closing, nullptr);
  lock.unlock();
  if (done) done();
}

Result<> Backend::Impl::write_batch(const Batch& batch) {
  TRUSS_ASSIGN(auto tx, db->begin_write());
  TRUSS_TRY(write_batch(tx, batch));
  return tx.commit();
}

Result<> Backend::Impl::write_batch(bolt::Tx& tx, const Batch& batch) {
  TRUSS_ASSIGN(auto keys, tx.create_bucket_if_absent(schema::bucket_name(schema::BucketId::kKey)));
  keys.set_fill_percent(0.9);  // revisions only ascend
  keys.isolate_large_values();
  bolt::borrow_values(keys);
  for (std::size_t i = 0; i < batch.records.size(); ++i) {
    const StoredRecord& record = batch.records[i];
    TRUSS_TRY(keys.put(RevisionKey(record.revision, record.tombstone).view(), record.bytes.view()));
  }
  for (const auto& [where, value] : batch.others) {
    TRUSS_ASSIGN(auto bucket, tx.create_bucket_if_absent(schema::bucket_name(where.first)));
    TRUSS_TRY(value ? bucket.put(where.second, *value) : bucket.remove(where.second));
  }
  if (batch.consistent_index == 0) return {};
  TRUSS_ASSIGN(auto meta, tx.create_bucket_if_absent(schema::bucket_name(schema::BucketId::kMeta)));
  TRUSS_TRY(meta.put(schema::kConsistentIndexKey, schema::encode_u64(batch.consistent_index)));
  if (options.write_term && batch.term > 0)
    TRUSS_TRY(meta.put(schema::kTermKey, schema::encode_u64(batch.term)));
  return {};
}

void Backend::Impl::run_update(const std::function<Result<>(bolt::Tx&)>& change,
                               const std::function<void(Result<>)>& done) {
  TRUSS_CHECK(executor.is_current());
  if (copy) return deferred_updates.push_back([this, change, done] { run_update(change, done); });
  const auto attempt = [&]() -> Result<> {
    TRUSS_ASSIGN(auto tx, db->begin_write());
    TRUSS_TRY(change(tx));
    return tx.commit();
  };
  drop_file_view();
  Result<> outcome = attempt();
  drop_file_view();
  defragment_when_idle();
  done(std::move(outcome));
}

}  // namespace truss::mvcc
