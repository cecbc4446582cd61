#include <algorithm>
#include <utility>

#include "adoption.h"
#include "database.h"
#include "page_checksum.h"
#include "truss/bolt/freelist_page.h"
#include "truss/common/check.h"
#include "truss/common/crc32c.h"
#include "truss/common/debug_check.h"
#include "truss/common/space_claims.h"

// Order of a commit: lay out all pages in memory; data pages -> sync -> one meta page -> sync;
// then the new state becomes visible. Until the meta page is written, everything can still be
// undone.
namespace truss::bolt {
namespace {

constexpr std::uint64_t kGrowStep = 16 * 1024 * 1024;
/// Given back by one commit. All syncs on a file system wait while it frees blocks, longest where
/// it tells the disk of each: some 6 ms for 8 MiB.
constexpr std::uint64_t kCutStep = 2 * 1024 * 1024;
constexpr std::uint64_t kSmallestMap = 32 * 1024;
constexpr std::uint64_t kMapStep = std::uint64_t{1} << 30;
/// Pieces of one vectored write.
constexpr std::size_t kMaxPieces = 512;

std::uint64_t map_size(std::uint64_t wanted) {
  if (wanted > kMapStep) return (wanted + kMapStep - 1) / kMapStep * kMapStep;
  std::uint64_t size = kSmallestMap;
  while (size < wanted) size *= 2;
  return size;
}

void append_piece(std::vector<ByteView>& pieces, ByteView piece) {
  if (!pieces.empty() && pieces.back().data() + pieces.back().size() == piece.data()) {
    pieces.back() = {pieces.back().data(), pieces.back().size() + piece.size()};
  } else {
    pieces.push_back(piece);
  }
}

}  // namespace

PhaseTimer::PhaseTimer(const Options& options)
    : clock_(options.clock != nullptr ? options.clock : &system_clock_),
      times_(options.times),
      start_(times_ ? clock_->now() : MonoTime{}) {}

void PhaseTimer::phase(DurationCounts CommitTimes::*counts) {
  if (times_ == nullptr) return;
  const MonoTime now = clock_->now();
  (times_->*counts).add(now - std::exchange(start_, now));
}

Result<> Tx::Impl::commit() {
  if (done || !writable()) {
    return fail(Code::kFailedPrecondition,
                "bolt " + *view.path + ": only an open write transaction can be committed");
  }
  if (pins_ > 0) return check_writable();
  const auto callbacks = std::exchange(on_commit, {});
  Result<> written = check_writable().and_then([this] { return write_changes(); });
  finish();
  TRUSS_TRY(std::move(written));
  for (const auto& then : callbacks) then();
  return {};
}

Result<> Tx::Impl::write_changes() {
  const Pin pin(*this);
  PhaseTimer timer(db->options());
  TRUSS_ASSIGN(const Meta next, build(timer));
  TRUSS_TRY(check_open());  // Options::on_corruption may have rolled back.
  if (next.txid != meta.txid) return {};
  TRUSS_TRY(db->fits(next.high_water));
  TRUSS_ASSIGN(auto map, db->mapping_for(next.high_water));
  TRUSS_TRY(db->write(dirty, next, reclaims));
  timer.phase(&CommitTimes::write);
  writer->freelist.commit(next.txid, db->readers());
  db->publish(next, std::move(map));
  if (db->options().strict) db->check_committed();
  return {};
}

/// Makes the page images and the meta of the next state. A txid of 0 means nothing changed.
Result<Meta> Tx::Impl::build(PhaseTimer& timer) {
  if (broken) return Unexpected(*broken);
  // The stored freelist includes the pending pages, and a new one would need space.
  if (reclaims && meta.freelist != kNoFreelist) return meta;
  if (writes_checksums() && !view.checksums) TRUSS_TRY(adopt(root));
  TRUSS_TRY(root.prepare());
  timer.phase(&CommitTimes::rebalance);
  if (!root.changed() && !force) return Meta{};
  TRUSS_ASSIGN(const bool moves_pages, writer->defragmentation.advance(*this, moves));
  if (moves_pages) TRUSS_TRY(root.prepare());
  TRUSS_TRY(root.spill());
  TRUSS_TRY(verify_copied());
  if (moves > 0 || db->options().defragment_pages > 0) writer->freelist.trim();
  Meta next = meta;
  next.root = root.root;
  next.root_checksum = root.root_checksum;
  next.sequence = root.sequence;
  TRUSS_TRY(store_freelist(next));
  next.high_water = writer->freelist.high_water();
  timer.phase(&CommitTimes::spill);
  return next;
}

/// The nodes point into the mapping, which can change between the first verification of a page and
/// the copy. Verifying again afterwards keeps such bytes from getting a valid checksum.
Result<> Tx::Impl::verify_copied() const {
  for (std::size_t i = 0; i < copied_.size(); ++i) {
    if (i + 2 < copied_.size()) prefetch_line(view.base + copied_[i + 2].first * view.page_size);
    const auto& [id, checksum] = copied_[i];
    if (PageRef page; !view.load(id, checksum, page)) return Unexpected(corrupt_page(id));
  }
  return {};
}

Result<> Tx::Impl::store_freelist(Meta& next) {
  Freelist& list = writer->freelist;
  if (meta.freelist != kNoFreelist) {
    TRUSS_ASSIGN(const StoredFreelist old, read_freelist(view, meta));
    TRUSS_TRY(free(old.pages));
  }
  next.freelist = kNoFreelist;
  if (db->options().no_freelist_sync) return {};
  const std::uint64_t pages =
      freelist_pages(list.free_count() + list.pending_count(), view.page_size);
  next.freelist = list.allocate(pages);
  char* page = new_page(next.freelist, pages);
  std::fill_n(page, pages * view.page_size, '\0');
  encode_freelist(list.all_runs(), {next.freelist, pages}, page);
  next.freelist_checksum = crc32c(ByteView(page, pages * view.page_size));
  return {};
}

Result<std::shared_ptr<Mapping>> Database::map(std::uint64_t wanted_bytes) {
  const std::uint64_t size = map_size(std::max(wanted_bytes, options_.initial_mmap_size));
  auto mapping = file_->map(size, {.populate = options_.map_populate});
  if (!mapping) {
    Error error = std::move(mapping).error();
    error.code = Code::kResourceExhausted;
    return fail("bolt " + path_ + ": cannot map " + std::to_string(size) + " bytes",
                std::move(error));
  }
  return std::shared_ptr<Mapping>(std::move(*mapping));
}

Result<> Database::fits(std::uint64_t high_water) const {
  const std::uint64_t bytes = high_water * page_size_;
  if (options_.max_size_bytes == 0 || bytes <= std::max(options_.max_size_bytes, file_bytes_)) {
    return claim_space(fs_, path_, bytes);
  }
  return fail(Code::kResourceExhausted, "bolt " + path_ + ": the file would grow to " +
                                            std::to_string(bytes) + " bytes, but at most " +
                                            std::to_string(options_.max_size_bytes) +
                                            " are allowed");
}

Result<std::shared_ptr<Mapping>> Database::mapping_for(std::uint64_t high_water) {
  const std::uint64_t wanted = high_water * page_size_;
  if (wanted <= state_.map->size()) return state_.map;
  return map(wanted);
}

std::string Database::call_fatal_handler(const std::string& what, const Error& error) {
  {
    std::lock_guard lock(mutex_);
    dead_ = true;
  }
  std::string why = "bolt " + path_ + ": " + what + ": " + error.message;
  if (fatal_) fatal_(why);
  return why;
}

void Database::die(const std::string& what, const Error& error) {
  check_failed("write to a bolt file", __FILE__, __LINE__, call_fatal_handler(what, error));
}

Unexpected Database::write_failed(const std::string& what, const Error& error) {
  if (!is_out_of_space(error) && error.sys_errno != EFBIG) die(what, error);
  if (fatal_) {
    call_fatal_handler(what, error);
    std::lock_guard lock(mutex_);
    dead_ = false;
  }
  file_bytes_ = file_->size().value_or(state_.file_pages * page_size_);
  return fail(Code::kResourceExhausted, "bolt " + path_ + ": " + what + ": " + error.message,
              error.sys_errno);
}

Result<> Database::sync() {
  TRUSS_ASSIGN(const Tx turn, begin_write());  // so that no commit is half written
  sync_data("sync");
  return {};
}

void Database::sync_commit(const char* what) {
  if (!options_.no_sync) sync_data(what);
}

void Database::sync_data(const char* what) {
  TRUSS_CHECK(!dead_, "a failed write or sync would be retried");
  if (auto synced = file_->sync_data(); !synced) die(what, synced.error());
  syncs_.fetch_add(1, std::memory_order_relaxed);
}

/// The file is extended ahead of need, so that most syncs don't have to store a new size.
std::uint64_t Database::size_for(std::uint64_t bytes) const {
  if (options_.no_grow_sync) return bytes;
  const std::uint64_t mapped = map_size(std::max(bytes, options_.initial_mmap_size));
  const std::uint64_t size = mapped <= kGrowStep ? mapped : bytes + kGrowStep;
  if (options_.max_size_bytes == 0) return size;
  return std::max(bytes, std::min(size, options_.max_size_bytes));
}

Result<> Database::grow(std::uint64_t bytes) {
  if (bytes <= file_bytes_) return {};
  const std::uint64_t size = size_for(bytes);
  if (options_.no_grow_sync) {
    file_bytes_ = size;
    return {};
  }
  if (auto grown = file_->truncate(size); !grown) return write_failed("extend", grown.error());
  if (!options_.no_sync) {
    if (auto synced = file_->sync(); !synced) die("sync the new size", synced.error());
    syncs_.fetch_add(1, std::memory_order_relaxed);
  }
  file_bytes_ = size;
  return {};
}

/// Gives the end of the file back once nobody may look at it: neither of the two roots, the new one
/// being on disk, nor a reader, whose mapping would fault. It costs no sync: after a crash the file
/// is as long as before, or as short as the next sync leaves it.
void Database::cut(const Meta& next) {
  if (next.high_water < state_.meta.high_water) to_cut_ = true;
  if (!to_cut_) return;
  const std::uint64_t pages = std::max({next.high_water, state_.meta.high_water, highest_read()});
  const std::uint64_t size = size_for(pages * page_size_);
  const std::uint64_t excess = file_bytes_ - std::min(size, file_bytes_);
  const bool worthwhile =
      excess > 0 && (cutting_ || excess >= std::min(kGrowStep, file_bytes_ / 4));
  const std::uint64_t step = std::min(excess, kCutStep);
  for (const std::uint64_t kept : {next.high_water, state_.meta.high_water, highest_read()}) {
    TRUSS_CHECK(step == 0 || kept * page_size_ <= file_bytes_ - step,
                "a page of the last two commits or of a reader would be truncated");
  }
  const bool cut = worthwhile && file_->truncate(file_bytes_ - step).has_value();
  if (cut) file_bytes_ -= step;
  cutting_ = cut && step < excess;
  if (pages == next.high_water) to_cut_ = cutting_;
}

Result<std::uint64_t> Database::write_pages(std::vector<DirtyPage>& pages) {
  std::sort(pages.begin(), pages.end(),
            [](const DirtyPage& a, const DirtyPage& b) { return a.id < b.id; });
  std::vector<ByteView> pieces;
  std::uint64_t start = 0, end = 0;
  const auto flush = [&]() -> Result<> {
    if (pieces.empty()) return {};
    const Result<> written =
        pieces.size() == 1 ? file_->pwrite(pieces[0], start) : file_->pwritev(pieces, start);
    if (!written) return write_failed("write pages", written.error());
    pieces.clear();
    start = end;
    return {};
  };
  const bool paced = options_.clock != nullptr && !options_.no_sync;
  std::uint64_t step_start = 0, step_bytes = 0, run_start = 0;
  const auto add = [&](ByteView rest) -> Result<> {
    while (!rest.empty()) {
      // A step that ended inside an operation would cost the device an additional one.
      const std::uint64_t in_operation = (end - run_start) % WriteBackPace::kOperationBytes;
      if (paced && in_operation == 0 && step_bytes >= pace_.step_bytes()) {
        TRUSS_TRY(flush());
        write_back(step_start, end - step_start, std::exchange(step_bytes, 0));
        step_start = end;
      }
      if (pieces.size() == kMaxPieces) TRUSS_TRY(flush());
      const ByteView piece = rest.substr(0, WriteBackPace::kOperationBytes - in_operation);
      append_piece(pieces, piece);
      rest.remove_prefix(piece.size());
      step_bytes += piece.size();
      end += piece.size();
    }
    return {};
  };
  PageEncoder encoder(writer_->objects, page_size_);
  for (const DirtyPage& page : pages) {
    const std::uint64_t offset = page.id * page_size_;
    TRUSS_DCHECK(page.id >= 2, "a data page would overwrite a meta page");
    TRUSS_DCHECK(offset >= end, "a commit would write a page twice");
    if (&page != &pages.back())
      prefetch_bytes((&page)[1].items.data(), (&page)[1].items.size_bytes());
    if (offset != end || encoder.full()) {
      page.prefetch();
      TRUSS_TRY(flush());
      encoder.clear();
    }
    if (offset != end) run_start = start = end = offset;
    for (const ByteView part : encoder.encode(page)) TRUSS_TRY(add(part));
    pages_written_.fetch_add(page.bytes / page_size_, std::memory_order_relaxed);
  }
  TRUSS_TRY(flush());
  return step_bytes;
}

/// A later sync would not report an error again, so an error here is as fatal as a failed sync.
void Database::write_back(std::uint64_t offset, std::uint64_t length, std::uint64_t dirty_bytes) {
  const MonoTime start = now();
  auto written = file_->begin_write_back(offset, length);
  if (written) written = file_->await_write_back(offset, length);
  if (!written) die("write pages", written.error());
  pace_.note_write(dirty_bytes, now() - start);
}

Result<> Database::write_meta(const Meta& next) {
  std::string page(page_size_, '\0');
  const int slot = static_cast<int>(next.txid % 2);
  encode_meta(next, slot, page.data());
  if (next.root_checksum) add_checksum_mark(page.data());
  return file_->pwrite(page, static_cast<std::uint64_t>(slot) * page_size_);
}

Result<> Database::write(std::vector<DirtyPage>& pages, const Meta& next, bool repeats) {
  TRUSS_TRY(grow(next.high_water * page_size_));
  TRUSS_ASSIGN(const std::uint64_t last_step, write_pages(pages));
  TRUSS_DCHECK(
      pages.empty() || pages.back().id + pages.back().bytes / page_size_ <= next.high_water,
      "a commit has written a page above its high-water mark");
  const MonoTime written = now();
  sync_commit("sync data pages");
  const MonoTime synced = now();
  if (const Result<> stored = write_meta(next); !stored) {
    // The page may have reached the file, which is harmless only if the tree is the same.
    if (repeats && pages.empty()) return write_failed("write a meta page", stored.error());
    die("write a meta page", stored.error());
  }
  sync_commit("sync a meta page");
  pace_.note_latency(now() - synced);
  pace_.note_write(last_step, synced - written);
  cut(next);
  return {};
}

void Database::publish(const Meta& next, std::shared_ptr<Mapping> map) {
  commits_.fetch_add(1, std::memory_order_relaxed);
  std::lock_guard lock(mutex_);
  TRUSS_DCHECK(static_cast<int>(next.txid % 2) != state_.slot,
               "a commit has overwritten the meta page of the previous one");
  TRUSS_DCHECK(next.high_water * page_size_ <= std::min<std::uint64_t>(map->size(), file_bytes_),
               "a reader could reach a page outside the file or its mapping");
  state_ = {next, static_cast<int>(next.txid % 2), std::move(map), file_bytes_ / page_size_};
  damaged_meta_ = false;
}

}  // namespace truss::bolt
