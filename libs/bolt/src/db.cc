#include <algorithm>

#if __has_include(<sys/single_threaded.h>)
#include <sys/single_threaded.h>
#endif

#include "open_database.h"
#include "truss/common/check.h"
#include "truss/common/space_claims.h"

namespace truss::bolt {
namespace {

/// A transaction can move to another thread unnoticed, so a wait for it is certain to be a deadlock
/// only if no other thread exists.
bool is_only_thread() {
#if __has_include(<sys/single_threaded.h>)
  return __libc_single_threaded != 0;
#else
  return false;
#endif
}

}  // namespace

Database::Database(FileSystem& fs, std::string path, const Options& options, FatalHandler fatal)
    : fs_(fs), path_(std::move(path)), options_(options), fatal_(std::move(fatal)) {}

void Database::close() {
  std::lock_guard lock(mutex_);
  closed_ = true;
  close_if_unused_locked();
}

void Database::close_if_unused_locked() {
  if (!closed_ || writing_ || !readers_.empty()) return;
  writer_.reset();
  state_.map.reset();
  file_.reset();
}

Result<std::unique_ptr<DB>> DB::open(FileSystem& fs, const std::string& path,
                                     const Options& options, FatalHandler fatal) {
  return open_with_hints(fs, path, options, {}, std::move(fatal));
}

Result<std::unique_ptr<DB>> open_with_hints(FileSystem& fs, const std::string& path,
                                            const Options& options, const OpenHints& hints,
                                            FatalHandler fatal) {
  auto db = std::make_shared<Database>(fs, path, options, std::move(fatal));
  TRUSS_TRY(db->open(hints));
  return std::make_unique<OpenDatabase>(std::move(db));
}

View Database::view_of(State state) const {
  View view;
  view.base = state.map->data();
  view.page_size = page_size_;
  view.page_limit =
      std::min({state.meta.high_water, state.file_pages, state.map->size() / page_size_});
  view.map = std::move(state.map);
  view.path = &path_;
  view.low_memory = options_.low_memory;
  view.checksums = state.meta.root_checksum.has_value();
  return view;
}

Result<Tx> Database::begin_read() {
  State state;
  {
    std::lock_guard lock(mutex_);
    state = state_;
    const std::uint64_t txid = state.meta.txid;
    if (readers_.empty() || readers_.back().txid != txid)
      readers_.push_back({txid, state.meta.high_water, 0});
    ++readers_.back().count;
  }
  const Meta meta = state.meta;
  const int slot = state.slot;
  return Tx(std::make_shared<Tx::Impl>(*this, meta, slot, view_of(std::move(state)), nullptr));
}

void Database::end_read(std::uint64_t txid) {
  std::lock_guard lock(mutex_);
  const auto it = std::find_if(readers_.rbegin(), readers_.rend(),
                               [&](const Reader& r) { return r.txid == txid; });
  TRUSS_CHECK(it != readers_.rend());
  if (--it->count == 0) readers_.erase(std::prev(it.base()));
  close_if_unused_locked();
}

std::vector<std::uint64_t> Database::readers() const {
  std::lock_guard lock(mutex_);
  std::vector<std::uint64_t> out;
  for (const Reader& reader : readers_) out.push_back(reader.txid);
  return out;
}

std::uint64_t Database::highest_read() const {
  std::lock_guard lock(mutex_);
  std::uint64_t highest = 0;
  for (const Reader& reader : readers_) highest = std::max(highest, reader.high_water);
  return highest;
}

Result<> Database::take_turn() {
  if (options_.read_only) {
    return fail(Code::kFailedPrecondition,
                "bolt " + path_ + ": cannot write because the file was opened read-only");
  }
  std::unique_lock lock(mutex_);
  const auto ready = [&] { return !writing_ || dead_; };
  if (!ready() && is_only_thread()) {
    return fail(
        Code::kFailedPrecondition,
        "bolt " + path_ +
            ": this thread already has a write transaction; commit it or roll it back first");
  }
  writer_left_.wait(lock, ready);
  if (dead_)
    return fail(Code::kFailedPrecondition,
                "bolt " + path_ + ": cannot write because an earlier write failed");
  writing_ = true;
  return {};
}

std::shared_ptr<Tx::Impl> Database::new_writer() {
  const std::vector<std::uint64_t> reading = readers();
  writer_->freelist.release(reading, state_.meta.txid);
  writer_->defragmentation.note_old_reader(
      !reading.empty() && Defragmentation::is_old_reader(reading.front(), state_.meta.txid + 1));
  count_pages();
  return std::make_shared<Tx::Impl>(*this, state_.meta, state_.slot, view_of(state_),
                                    writer_.get());
}

Result<Tx> Database::begin_write() {
  TRUSS_TRY(take_turn());
  return Tx(new_writer());
}

Result<> Database::rewrite_freelist() {
  TRUSS_TRY(take_turn());
  const auto tx = new_writer();
  tx->force = (state_.meta.freelist == kNoFreelist) != options_.no_freelist_sync;
  return tx->commit();
}

Result<> Database::rewrite_meta_pages() {
  for (int slot = 0; slot < 2; ++slot) {
    TRUSS_TRY(take_turn());
    const auto tx = new_writer();
    tx->force = true;
    TRUSS_TRY(tx->commit());
  }
  return {};
}

/// Freed pages become reusable only after another commit, and an empty commit needs no space.
/// Without it, a full database would stay full after a removal.
void Database::reclaim_pending_pages() {
  {
    std::lock_guard lock(mutex_);
    if (writing_ || dead_ || closed_ || pending_pages_ == 0) return;
    writing_ = true;
  }
  const auto tx = new_writer();
  tx->force = tx->reclaims = true;
  tx->moves = 0;
  static_cast<void>(tx->commit());  // The caller already has an error to report.
}

Result<bool> Database::defragment(std::uint64_t pages, bool from_start) {
  if (pages > 0) TRUSS_TRY(permit_rewrite(fs_, path_));
  TRUSS_TRY(take_turn());
  const auto tx = new_writer();
  if (from_start) writer_->defragmentation.begin(writer_->freelist);
  tx->force = true;
  tx->moves = pages;
  TRUSS_TRY(tx->commit());
  return defragmenting_.load(std::memory_order_relaxed);
}

void Database::end_write() {
  const bool reuse = options_.reuse_memory && !options_.low_memory;
  writer_->objects.reset(reuse);
  writer_->bytes.reset(reuse);
  count_pages();
  {
    std::lock_guard lock(mutex_);
    writing_ = false;
    close_if_unused_locked();
  }
  writer_left_.notify_all();
}

void Database::count_pages() {
  free_pages_.store(writer_->freelist.free_count(), std::memory_order_relaxed);
  pending_pages_.store(writer_->freelist.pending_count(), std::memory_order_relaxed);
  const Defragmentation& pass = writer_->defragmentation;
  defragmenting_.store(pass.active() || cutting_, std::memory_order_relaxed);
  to_defragment_.store(pass.wanted(writer_->freelist) || cutting_, std::memory_order_relaxed);
}

Stats Database::stats() const {
  Stats out;
  out.free_pages = free_pages_.load(std::memory_order_relaxed);
  out.pending_pages = pending_pages_.load(std::memory_order_relaxed);
  out.to_defragment = to_defragment_.load(std::memory_order_relaxed);
  out.commits = commits_.load(std::memory_order_relaxed);
  out.syncs = syncs_.load(std::memory_order_relaxed);
  out.pages_written = pages_written_.load(std::memory_order_relaxed);
  std::lock_guard lock(mutex_);
  for (const Reader& reader : readers_) out.open_readers += reader.count;
  out.old_reader =
      !readers_.empty() && Defragmentation::is_old_reader(readers_.front().txid, state_.meta.txid);
  out.size_bytes = state_.meta.high_water * page_size_;
  const std::uint64_t unused = (out.free_pages + out.pending_pages) * page_size_;
  out.in_use_bytes = out.size_bytes > unused ? out.size_bytes - unused : 0;
  out.damaged_meta = damaged_meta_;
  return out;
}

}  // namespace truss::bolt
