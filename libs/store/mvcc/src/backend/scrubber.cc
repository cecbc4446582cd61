#include "backend/scrubber.h"

#include <algorithm>

#include "truss/bolt/meta.h"
#include "truss/bolt/meta_pages.h"
#include "truss/common/check.h"
#include "truss/schema/readable.h"

/// A pass verifies the whole file in short steps, in one of three modes:
/// - Routine: it reads from the disk, slowly, and repeats after a pause.
/// - Warm-up: with `warm_cache`, the initial pass reads through the page cache in order to fill it.
/// - Urgent: after expedite(), the initial pass runs without pauses.
///
/// The initial pass exists only if startup has left pages unverified. Any pass that is neither a
/// warm-up nor urgent is routine.
namespace truss::mvcc {
namespace {

/// The pause after a pass is this many times as long as the pass. It is shortened so that a pass
/// begins every kMaxScrubPeriod, but never to less than kMinScrubPause.
constexpr int kScrubPauseFactor = 10;
constexpr Duration kMinScrubPause = std::chrono::seconds(30);
constexpr Duration kMaxScrubPeriod = std::chrono::hours(12);
/// The warm-up leaves the disk to the rest of the start and to the first requests.
constexpr Duration kWarmUpDelay = std::chrono::seconds(2);
/// A commit may have to wait for one step.
constexpr Duration kBulkStepTime = std::chrono::milliseconds(2);

Duration time_to_read(std::uint64_t bytes, std::uint64_t bytes_per_second) {
  constexpr double kMaxSeconds = 30 * 86400;
  const double seconds = static_cast<double>(bytes) / static_cast<double>(bytes_per_second);
  return std::chrono::duration_cast<Duration>(
      std::chrono::duration<double>(std::min(seconds, kMaxSeconds)));
}

struct alignas(kDirectAlign) DirectBlock {
  char bytes[kDirectAlign];
};

/// Errors: kCorruption; I/O.
Result<bolt::Meta> read_meta_page(File& file, std::uint64_t offset) {
  const auto block = std::make_unique<DirectBlock>();
  TRUSS_ASSIGN(const std::size_t got, file.pread(block->bytes, offset));
  return bolt::decode_tree_meta(ByteView(block->bytes, got));
}

}  // namespace

/// Starts over with a new database file. `unverified` requests the initial pass.
void Scrubber::watch(const std::shared_ptr<bolt::DB>& db, DatabaseReaders readers,
                     bool unverified) {
  db_ = db;
  readers_ = std::move(readers);
  pass_.reset();
  const std::lock_guard lock(mutex_);
  reported_.clear();
  verification_ = unverified ? Verification::kPending : Verification::kIntact;
  if (unverified) pass_ = Pass{{}, clock_.now(), true};
}

void Scrubber::expedite() {
  if (verification_ == Verification::kPending && !expedited_.exchange(true)) schedule(clock_.now());
}

/// Withdraws the report of a page that is no longer corrupt or no longer in use.
void Scrubber::dismiss(std::uint64_t page) {
  TRUSS_CHECK(executor_.is_current());
  const std::lock_guard lock(mutex_);
  reported_.erase(page);
  if (!reported_.empty()) return;
  verification_ = pass_ && pass_->is_initial ? Verification::kPending : Verification::kIntact;
}

/// Schedules the next step. Raising `scheduled_` cancels any step that was scheduled before.
void Scrubber::schedule(MonoTime when) {
  executor_.post_at(when, [weak = weak_from_this(), number = ++scheduled_] {
    if (const auto self = weak.lock(); self && self->scheduled_ == number) self->step();
  });
}

void Scrubber::step() {
  TRUSS_CHECK(executor_.is_current());
  const std::shared_ptr<bolt::DB> db = db_.lock();
  if (stopped_ || !db) return;
  const MonoTime start = clock_.now();
  if (!pass_) pass_ = Pass{{}, start};
  const bool is_warm_up = pass_->is_initial && warms_cache_;
  const bool urgent = pass_->is_initial && expedited_;
  const bool routine = !is_warm_up && !urgent;
  if (routine && bytes_per_second_ == 0) return;

  const IoCost cost = verify_some(*db, is_warm_up, !routine);
  MonoTime next = clock_.now();
  if (routine) {
    next = std::max(budget_->charge(IoBudget::Priority::kRoutine, cost, start, next),
                    start + time_to_read(cost.bytes, bytes_per_second_));
  } else if (!urgent) {
    next = budget_->charge(IoBudget::Priority::kPrompt, cost, start, next);
  }
  schedule(pass_->verifier.done() ? finish_pass(*db, is_warm_up) : next);
}

/// Does one step of the verifier or, with `in_bulk`, as many as the budget and kBulkStepTime allow.
IoCost Scrubber::verify_some(bolt::DB& db, bool is_warm_up, bool in_bulk) {
  const auto tx = db.begin_read();
  if (!tx) return {.operations = 1};
  const MonoTime start = clock_.now();
  const std::uint64_t max_operations = in_bulk ? budget_->step_operations(start) : 1;
  IoCost cost;
  do {
    const auto step = pass_->verifier.step(*tx, *readers_.cached,
                                           is_warm_up ? *readers_.cached : *readers_.direct);
    for (const bolt::Corruption& found : step.corrupt) report(found);
    cost.operations += step.reads;
    cost.bytes += step.bytes;
  } while (cost.operations < max_operations && !pass_->verifier.done() &&
           clock_.now() - start < kBulkStepTime);
  if (!is_warm_up) metrics_.scrub_bytes += cost.bytes;
  return cost;
}

/// Returns the start of the next pass.
MonoTime Scrubber::finish_pass(bolt::DB& db, bool warmed) {
  const MonoTime now = clock_.now();
  const Duration took = warmed ? Duration() : now - pass_->start;
  pass_.reset();
  if (warmed) {
    logger_.info("finished reading the database into the page cache", {});
  } else {
    check_meta_pages(db);
    ++metrics_.scrub_passes;
  }
  const std::lock_guard lock(mutex_);
  if (reported_.empty()) verification_ = Verification::kIntact;
  reported_.clear();
  return now + std::max(kMinScrubPause, std::min(kScrubPauseFactor * took, kMaxScrubPeriod - took));
}

/// The state in memory says what the meta pages must hold, so their repair needs no other member.
void Scrubber::check_meta_pages(bolt::DB& db) {
  const auto first = read_meta_page(*readers_.direct, 0);
  const auto second = read_meta_page(*readers_.direct, db.page_size());
  const auto txid =
      db.begin_read().transform([](const bolt::Tx& tx) { return bolt::meta_of(tx).txid; });
  if (first && second && txid == std::max(first->txid, second->txid)) return;
  ++metrics_.corrupt_pages;
  const Result<> rewritten = db.rewrite_meta_pages();
  logger_.error("a meta page of the database was corrupt or outdated; check the disk",
                {{"path", std::string_view(db.path())}, {"rewritten", rewritten.has_value()}});
}

void Scrubber::set_listener(bolt::CorruptionListener listener) {
  std::unique_lock lock(mutex_);
  listener_ = std::move(listener);
  reported_.clear();  // The listener has not heard of these pages.
  lock.unlock();
  schedule(clock_.now() + (warms_cache_ ? kWarmUpDelay : kMinScrubPause));
}

void Scrubber::report(const bolt::Corruption& found) {
  if (on_corruption_) on_corruption_(found);
  {
    const std::lock_guard lock(mutex_);
    verification_ = Verification::kCorrupt;
    if (!reported_.insert(found.page).second) return;
  }
  ++metrics_.corrupt_pages;
  const std::string message = schema::with_revisions(found.message);
  logger_.error("found a corrupt page in the database", {{"error", std::string_view(message)}});
  // The caller may hold any lock of the store.
  executor_.post([weak = weak_from_this(), found] {
    if (const auto self = weak.lock()) self->notify(found);
  });
}

void Scrubber::notify(const bolt::Corruption& found) {
  std::unique_lock lock(mutex_);
  const bolt::CorruptionListener listener = listener_;
  lock.unlock();
  if (listener && !stopped_) listener(found);
}

}  // namespace truss::mvcc
