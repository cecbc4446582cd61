#include <algorithm>

#include "store/store_impl.h"
#include "truss/common/debug_check.h"
#include "truss/common/log_text.h"
#include "truss/common/space_claims.h"

/// Compaction. The request is recorded and committed immediately. The index and then the records
/// are compacted in slices. Records are scanned outside the write transaction, which only performs
/// the deletes, so the records that are kept add nothing to a commit.
///
/// Each job takes these steps:
/// 1. run_compaction() waits for the readers of older revisions.
/// 2. compact_index() compacts the key index.
/// 3. compact_records() scans for obsolete ("doomed") records until it has a full slice.
/// 4. commit_doomed() deletes them. doomed_removed() then returns to step 3, or ends the job.
///
/// A job with the revision -1 compacts nothing, and only notifies its waiters.
namespace truss::mvcc {
namespace {

constexpr std::size_t kIndexSlice = 2'000;  // keys compacted per acquisition of the lock
// Maximum slice size, as a multiple of `compaction_batch_limit`.
constexpr std::uint64_t kMaxSliceGrowth = 32;
constexpr std::size_t kMaxCompactionJobs = 16;
constexpr Duration kPauseOnFullDisk = std::chrono::milliseconds(50);

std::string compaction_mark(std::int64_t revision) {
  return std::string(RevisionKey({revision, 0}).view());
}

Result<> remove_records(bolt::Bucket bucket, std::span<const schema::DecodedRevision> records) {
  std::vector<RevisionKey> keys;
  keys.reserve(records.size());
  for (const auto& record : records) keys.emplace_back(record.revision, record.tombstone);
  std::vector<ByteView> views(keys.size());
  std::ranges::transform(keys, views.begin(), &RevisionKey::view);
  bucket.isolate_large_values();
  return bucket.remove_all(views);
}

void log_finished(Logger& logger, std::int64_t revision, Duration took, const Backend& backend) {
  const std::string time = duration_text(took);
  const std::uint64_t size = backend.size_bytes();
  const std::uint64_t in_use = backend.in_use_bytes();
  const std::string size_words = size_text(size);
  const std::string in_use_words = size_text(in_use);
  logger.info("finished scheduled compaction", {{"compact-revision", revision},
                                                {"took", time},
                                                {"current-db-size-bytes", size},
                                                {"current-db-size", size_words},
                                                {"current-db-size-in-use-bytes", in_use},
                                                {"current-db-size-in-use", in_use_words}});
}

}  // namespace

Result<> Store::Impl::compact(std::int64_t revision, CompactionCallback done) {
  std::unique_lock lock(mutex);
  const std::int64_t previous = compacted;
  const Result<> allowed = check_compaction(revision);
  if (allowed) compacted = revision;
  TRUSS_DCHECK(previous <= compacted && compacted <= current,
               "the compaction would move back, or pass the current revision");
  lock.unlock();
  if (!allowed) {
    reject_compaction(revision <= previous, allowed, std::move(done));
    return allowed;
  }
  backend->put(schema::BucketId::kMeta, schema::kScheduledCompactKey, compaction_mark(revision));
  enqueue_compaction({revision, previous}, {{}, std::move(done)});
  return {};
}

/// Rejects a compaction request. As in etcd, the error for an already compacted revision is
/// delivered only after the running compactions finish.
void Store::Impl::reject_compaction(bool already_compacted, const Result<>& why,
                                    CompactionCallback done) {
  if (!done) return;
  already_compacted ? enqueue_compaction({-1, -1}, {why, std::move(done)}) : done(why);
}

void Store::finish_compactions(std::function<void()> done) {
  impl_->enqueue_compaction({.revision = -1, .urgent = true},
                            {{}, [done = std::move(done)](const Result<>&) { done(); }});
}

Result<> Store::Impl::check_compaction(std::int64_t revision) const {
  if (revision <= compacted) return Unexpected(errors::compacted());
  if (revision > current) return Unexpected(errors::future_revision());
  return {};
}

/// When the queue is full, the job is merged into the last one, which has not started. A compaction
/// removes everything that an earlier one would have removed.
void Store::Impl::enqueue_compaction(CompactionJob job, CompactionJob::Waiter waiter) {
  std::lock_guard lock(jobs_mutex);
  if (jobs.size() < kMaxCompactionJobs) {
    jobs.push_back(std::move(job));
  } else if (job.revision >= 0) {
    jobs.back() = {job.revision, job.previous, true, std::move(jobs.back().waiters)};
  }
  if (waiter.done) jobs.back().waiters.push_back(std::move(waiter));
  if (jobs.size() > 1) return;
  background.post([impl = shared_from_this()] { impl->run_compaction(); });
}

void Store::Impl::retry_compaction(Duration after) {
  background.post_at(clock.now() + after, [impl = shared_from_this()] { impl->run_compaction(); });
}

std::int64_t Store::Impl::running_compaction() {
  std::lock_guard lock(jobs_mutex);
  return jobs.front().revision;
}

std::int64_t Store::Impl::previous_compaction() {
  std::lock_guard lock(jobs_mutex);
  return jobs.front().previous;
}

/// Whether another compaction is already queued, which means that compactions are falling behind.
bool Store::Impl::compaction_overdue() {
  std::lock_guard lock(jobs_mutex);
  return std::any_of(jobs.begin() + 1, jobs.end(),
                     [](const CompactionJob& job) { return job.revision >= 0 || job.urgent; });
}

void Store::Impl::forget_compactions() {
  std::lock_guard lock(jobs_mutex);
  for (CompactionJob& job : jobs) job.revision = -1;
}

void Store::Impl::run_compaction() {
  const std::int64_t revision = running_compaction();
  if (revision < 0) return compaction_finished();
  compaction_key.clear();
  compaction_slice = {};
  compaction_slice.hash = KeysHash(previous_compaction());
  compaction_slice.slots.revision = revision;
  compaction_slice.limit = std::max<std::uint64_t>(options.compaction_batch_limit, 1);
  compaction_slice.max_affected_bytes = backend->max_batch_bytes();
  compaction_slice.puts_before = counters.puts;
  compaction_slice.with_slots = hash_slots;
  // A reader that started before the compaction request still needs the uncompacted index.
  if (reader_before(revision)) return retry_compaction(options.compaction_pause);
  // If the previous compaction was interrupted, the file has obsolete records that this one did not
  // drop from the index. The scan must then look up every record instead of using the list.
  if (std::exchange(has_unindexed_records, true)) compaction_slice.dropped.abandon_list();
  compact_index();
}

void Store::Impl::compact_index() {
  const std::int64_t revision = running_compaction();
  std::optional<std::string> next;
  {
    const ScopedTime timed(clock, metrics.index_pauses);
    std::unique_lock lock(mutex);
    next = index.compact(revision, compaction_key, kIndexSlice, &compaction_slice.dropped);
  }
  compaction_slice.dropped.update_list();
  if (next) {
    compaction_key = *std::move(next);
    background.post([impl = shared_from_this()] { impl->compact_index(); });
    return;
  }
  // Commit first, so that bolt contains the scheduled revision and all records that the slices
  // scan.
  backend->commit(
      [impl = shared_from_this()] { impl->background.post([impl] { impl->compact_records(); }); });
}

void Store::Impl::compact_records() {
  const std::int64_t at = running_compaction();
  if (at < 0) return compaction_finished();  // a snapshot has replaced the database
  const MonoTime start = clock.now();
  if (compaction_slice.next == Revision{}) compaction_started = start;
  if (Result<> read = find_doomed(at); !read) return compaction_failed(std::move(read).error());
  if (!compaction_slice.finished && !compaction_slice.is_full()) {
    // While clients write, pause for as long as this scan took.
    const bool yields = counters.puts != compaction_slice.puts_before && !compaction_overdue();
    return continue_compaction(yields ? clock.now() - start : Duration{});
  }
  commit_doomed(start);
}

/// On a full disk, a commit that does not fit is retried with half as many records.
void Store::Impl::commit_doomed(MonoTime slice_started) {
  const auto done = [impl = shared_from_this(), slice_started](Result<> outcome) {
    if (outcome) return impl->doomed_removed(slice_started);
    if (!is_out_of_space(outcome.error())) {
      return impl->compaction_failed(std::move(outcome).error());
    }
    CompactionSlice& slice = impl->compaction_slice;
    slice.fitting = std::max<std::size_t>(std::min(slice.fitting, slice.doomed.size()) / 2, 1);
    impl->background.post_at(impl->clock.now() + kPauseOnFullDisk,
                             [impl, slice_started] { impl->commit_doomed(slice_started); });
  };
  backend->update([impl = shared_from_this()](bolt::Tx& tx) { return impl->remove_doomed(tx); },
                  done);
}

void Store::Impl::continue_compaction(Duration after) {
  background.post_at(clock.now() + after, [impl = shared_from_this()] { impl->compact_records(); });
}

Result<> Store::Impl::remove_doomed(bolt::Tx& tx) {
  const std::int64_t at = running_compaction();
  if (at < 0) return {};
  const MonoTime start = clock.now();
  TRUSS_ASSIGN(auto keys, tx.create_bucket_if_absent(schema::bucket_name(schema::BucketId::kKey)));
  const std::span<const schema::DecodedRevision> doomed(compaction_slice.doomed);
  const std::size_t count = std::min(doomed.size(), compaction_slice.fitting);
  TRUSS_TRY(remove_records(keys, doomed.first(count)));
  if (!compaction_slice.finished || count < doomed.size()) {
    metrics.slices.add(clock.now() - start);
    return {};
  }
  TRUSS_ASSIGN(auto meta, tx.create_bucket_if_absent(schema::bucket_name(schema::BucketId::kMeta)));
  return meta.put(schema::kFinishedCompactKey, compaction_mark(at));
}

void Store::Impl::doomed_removed(MonoTime slice_started) {
  CompactionSlice& slice = compaction_slice;
  const std::size_t count = std::min(slice.doomed.size(), slice.fitting);
  metrics.compacted_records.fetch_add(count, std::memory_order_relaxed);
  slice.doomed.erase(slice.doomed.begin(),
                     slice.doomed.begin() + static_cast<std::ptrdiff_t>(count));
  // After a full disk has lowered the limit, each commit that reaches it raises it by a quarter.
  if (slice.fitting == count) slice.fitting += count / 4 + 1;
  if (!slice.doomed.empty()) return commit_doomed(slice_started);
  slice.affected_bytes = 0;
  if (!slice.finished) return pace_compaction(clock.now() - slice_started);
  if (running_compaction() >= 0) has_unindexed_records = false;
  const Duration took = clock.now() - compaction_started;
  metrics.compactions.add(took);
  log_finished(logger, running_compaction(), took, *backend);
  metrics.last_compaction_seconds = clock.wall().time_since_epoch() / std::chrono::seconds(1);
  keep_hashes(std::exchange(slice, {}));
  compaction_finished();
}

/// Schedules the next slice. While clients are writing, compaction pauses at least as long as the
/// last slice took, which leaves them the disk half of the time. The next slice grows by twice the
/// number of their puts, so that compaction keeps up. An overdue compaction uses the largest slices
/// and the shortest pause.
void Store::Impl::pace_compaction(Duration slice_took) {
  const std::uint64_t puts = counters.puts.load(std::memory_order_relaxed);
  const std::uint64_t written = puts - std::exchange(compaction_slice.puts_before, puts);
  const std::uint64_t usual = std::max<std::uint64_t>(options.compaction_batch_limit, 1);
  const std::uint64_t max_limit = kMaxSliceGrowth * usual;
  const bool overdue = compaction_overdue();
  compaction_slice.limit = overdue ? max_limit : std::min(usual + 2 * written, max_limit);
  continue_compaction(written > 0 && !overdue ? std::max(options.compaction_pause, slice_took)
                                              : options.compaction_pause);
}

void Store::Impl::compaction_failed(Error error) {
  logger.error("compaction failed; it will resume when the member restarts",
               {{"error", ByteView(error.message)}});
  compaction_finished(Unexpected(std::move(error)));
}

/// Caches the hashes that a finished compaction computed. A job is irregular if it was resumed or
/// merged with another. Its HashKV is not cached, because other members may have hashed other
/// records.
void Store::Impl::keep_hashes(CompactionSlice slice) {
  std::lock_guard lock(jobs_mutex);
  const CompactionJob& job = jobs.front();
  if (job.revision < 0) return;
  if (slice.with_slots) kept_slots.keep(std::move(slice.slots));
  if (!options.keep_hashes || job.irregular) return;
  kept_hashes.keep({slice.hash.value(), job.revision, slice.hash.compacted(), job.revision});
}

void Store::Impl::compaction_finished(const Result<>& outcome) {
  CompactionJob job;
  {
    std::lock_guard lock(jobs_mutex);
    job = std::move(jobs.front());
    jobs.pop_front();
    if (!jobs.empty()) background.post([impl = shared_from_this()] { impl->run_compaction(); });
  }
  // `refusal` holds an error if the waiter's request was rejected, and is a success otherwise.
  for (auto& [refusal, done] : job.waiters) done(refusal ? outcome : refusal);
}

}  // namespace truss::mvcc
