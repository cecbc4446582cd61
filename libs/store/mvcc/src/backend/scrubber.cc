#include "backend/scrubber.h"

#include <algorithm>

#include "truss/bolt/meta_pages.h"
#include "truss/schema/readable.h"

namespace truss::mvcc {
namespace {

/// A commit may have to wait for one step.
constexpr std::uint64_t kScrubStepBytes = 256 << 10;
/// The pause after a pass is this many times as long as the pass, and at least kMinScrubPause.
constexpr std::uint64_t kScrubPauseFactor = 10;
constexpr Duration kMinScrubPause = std::chrono::seconds(30);
/// The warm-up leaves the disk to the rest of the start and to the first requests.
constexpr Duration kWarmUpDelay = std::chrono::seconds(2);
constexpr std::uint64_t kWarmUpStepBytes = 2 << 20;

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

void Scrubber::watch(const std::shared_ptr<bolt::DB>& db, std::shared_ptr<File> disk) {
  {
    const std::lock_guard lock(mutex_);
    reported_.clear();
  }
  if (bytes_per_second_ == 0) return;
  db_ = db;
  position_ = {};
  pass_bytes_ = 0;
  disk_ = std::move(disk);
  if (!std::exchange(started_, true)) schedule(kMinScrubPause);
}

void Scrubber::schedule(Duration after) {
  executor_.post_at(clock_.now() + after, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->step();
  });
}

void Scrubber::step() {
  const std::shared_ptr<bolt::DB> db = db_.lock();
  if (stopped_ || !db) return;
  bolt::Verified verified;
  if (const auto tx = db->begin_read())
    verified = bolt::verify_some(*tx, position_, kScrubStepBytes, disk_.get());
  for (const bolt::Corruption& found : verified.corrupt) report(found);
  metrics_.scrub_bytes += verified.bytes;
  pass_bytes_ += verified.bytes;
  schedule(position_.done ? finish_pass(*db) : time_to_read(verified.bytes, bytes_per_second_));
}

void Scrubber::warm(std::weak_ptr<bolt::DB> db, std::weak_ptr<File> cached) {
  const std::lock_guard lock(mutex_);
  pending_warm_up_ = WarmUp{std::move(db), std::move(cached)};
}

void Scrubber::schedule(Duration after, WarmUp warm_up) {
  executor_.post_at(clock_.now() + after, [weak = weak_from_this(), next = std::move(warm_up)] {
    if (const auto self = weak.lock()) self->step(next);
  });
}

/// The warm-up ends if another file replaces the database, because that one is read anyway.
void Scrubber::step(WarmUp warm_up) {
  const std::shared_ptr<bolt::DB> db = warm_up.db.lock();
  const std::shared_ptr<File> file = warm_up.file.lock();
  if (stopped_ || !db || !file) return;
  const auto tx = db->begin_read();
  if (!tx) return;
  const bolt::Verified verified =
      bolt::verify_some(*tx, warm_up.position, kWarmUpStepBytes, file.get());
  for (const bolt::Corruption& found : verified.corrupt) report(found);
  if (!warm_up.position.done) return schedule({}, std::move(warm_up));
  logger_.info("finished reading the database into the page cache", {});
}

/// Returns the pause before the next pass.
Duration Scrubber::finish_pass(bolt::DB& db) {
  check_meta_pages(db);
  ++metrics_.scrub_passes;
  position_ = {};
  const std::lock_guard lock(mutex_);
  reported_.clear();
  const std::uint64_t bytes = std::exchange(pass_bytes_, 0);
  return std::max(kMinScrubPause, time_to_read(kScrubPauseFactor * bytes, bytes_per_second_));
}

/// The state in memory says what the meta pages must hold, so their repair needs no other member.
void Scrubber::check_meta_pages(bolt::DB& db) {
  const auto first = read_meta_page(*disk_, 0);
  const auto second = read_meta_page(*disk_, db.page_size());
  const auto txid = db.begin_read().map([](const bolt::Tx& tx) { return tx.meta().txid; });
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
  std::optional<WarmUp> warm_up = std::exchange(pending_warm_up_, std::nullopt);
  lock.unlock();
  if (warm_up) schedule(kWarmUpDelay, *std::move(warm_up));
}

void Scrubber::report(const bolt::Corruption& found) {
  if (on_corruption_) on_corruption_(found);
  {
    const std::lock_guard lock(mutex_);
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
