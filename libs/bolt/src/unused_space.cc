#include "truss/bolt/unused_space.h"

#include <algorithm>

#include "open_database.h"
#include "truss/bolt/check.h"
#include "truss/bolt/freelist_page.h"
#include "truss/bolt/meta_pages.h"
#include "truss/common/space_claims.h"
#include "truss/common/zeros.h"

// Overwrites unused pages with zeros, because they can hold deleted data. UnusedPages does that in
// a copy or in a closed file, and OnlineErasure in an open database. A Run is a range of pages.
namespace truss::bolt {
namespace {

constexpr std::uint64_t kErasedPieceBytes = 256 << 10;
/// A commit may have to wait for this many disk operations.
constexpr int kErasedPiecesPerStep = 16;

/// Erases the first pages of `run`, and removes them from it. Returns whether they held data.
/// Pages of zeros are not written, so that a sparse file needs no further disk space.
Result<bool> erase_piece(File& source, File& copy, std::uint64_t page_size, Run& run) {
  const std::uint64_t pages =
      std::clamp<std::uint64_t>(kErasedPieceBytes / page_size, 1, run.count);
  const std::uint64_t offset = run.first * page_size;
  run = {run.first + pages, run.count - pages};
  std::string bytes(pages * page_size, '\0');
  const bool unreadable = !source.pread(bytes, offset);
  bool erased = false;
  // Overwrite each run of pages that are unreadable or not zero.
  for (std::uint64_t first = 0, end = 0; first < bytes.size(); first = end += page_size) {
    while (end < bytes.size() && (unreadable || !all_zero(ByteView(bytes).substr(end, page_size))))
      end += page_size;
    if (end == first) continue;
    TRUSS_TRY(copy.pwrite(std::string(end - first, '\0'), offset + first));
    erased = true;
  }
  return erased;
}

Run pages_between(std::uint64_t first, std::uint64_t end) {
  return {first, end - std::min(first, end)};
}

}  // namespace

UnusedPages::UnusedPages(const PageSet& used, std::uint64_t page_size)
    : UnusedPages({}, used.limit(), page_size) {
  used.for_each_gap(kFirstDataPage, high_water_, [this](Run run) { runs_.push_back(run); });
}

Result<UnusedPages> UnusedPages::of_tree(const View& view, const Meta& meta) {
  TRUSS_ASSIGN(PageSet used, reachable_pages(view, meta, 1, nullptr, Verify::kLinks));
  if (meta.freelist != kNoFreelist) {
    if (const auto stored = read_freelist(view, meta)) used.insert(stored->pages);
  }
  return UnusedPages(used, view.page_size);
}

Result<UnusedPages> UnusedPages::of_newest(DB& db) {
  // The transaction only keeps other writers out while the freelist is read.
  TRUSS_ASSIGN(const Tx writer_lock, db.begin_write());
  const Freelist& list = OpenDatabase::of(db).freelist();
  return UnusedPages(list.all_runs(), list.high_water(), db.page_size());
}

void UnusedPages::blank(std::uint64_t offset, std::span<char> bytes) const {
  const std::uint64_t end = offset + bytes.size();
  const auto end_of = [this](Run run) { return (run.first + run.count) * page_size_; };
  auto run = std::ranges::upper_bound(runs_, offset, {}, end_of);
  for (; run != runs_.end() && run->first * page_size_ < end; ++run) {
    const std::uint64_t first = std::max(offset, run->first * page_size_);
    std::fill_n(bytes.data() + (first - offset), std::min(end, end_of(*run)) - first, '\0');
  }
}

Result<bool> UnusedPages::erase(File& source, File& copy) const {
  TRUSS_ASSIGN(const std::uint64_t size, copy.size());
  std::vector<Run> runs = runs_;
  runs.push_back(pages_between(high_water_, size / page_size_));
  bool changed = false;
  for (Run& run : runs) {
    while (run.count > 0) {
      TRUSS_ASSIGN(const bool erased, erase_piece(source, copy, page_size_, run));
      changed = changed || erased;
    }
  }
  return changed;
}

Result<bool> erase_unused_space(File& file, const std::string& path) {
  TRUSS_ASSIGN(const std::uint64_t size, file.size());
  TRUSS_ASSIGN(const std::string head, read_head(file));
  TRUSS_ASSIGN(const MetaChoice choice, choose_meta(head, path));
  TRUSS_ASSIGN(const std::shared_ptr<Mapping> map, file.map(size, {}));
  const Meta& meta = choice.meta;
  const View view{
      map,   map->data(), meta.page_size, std::min(meta.high_water, size / meta.page_size),
      &path, true};
  if (!choice.other_valid || check_state(view, meta, 1, [](const std::string&) {}) > 0)
    return fail(Code::kCorruption, "bolt " + path + ": the file is corrupt");
  TRUSS_ASSIGN(const UnusedPages unused, UnusedPages::of_tree(view, meta));
  TRUSS_ASSIGN(const bool changed, unused.erase(file, file));
  if (!changed) return false;
  // The older meta page must not refer to the erased pages.
  Meta older = meta;
  older.txid = choice.other.txid;
  std::string page(meta.page_size, '\0');
  encode_meta(older, 1 - choice.slot, page.data());
  TRUSS_TRY(file.pwrite(page, choice.slot == 0 ? page.size() : 0));
  return true;
}

/// The first step commits twice, so that neither meta page refers to deleted data. Once all older
/// readers have finished, each step zeroes some free pages, in ascending order. A page that is not
/// free at its turn can be skipped: it has stayed in use, or has been overwritten completely.
Result<OnlineErasure::Status> OnlineErasure::step(DB& db) {
  if (!txid_) {
    TRUSS_ASSIGN(const auto newest,
                 db.begin_read().transform([](const Tx& tx) { return meta_of(tx).txid; }));
    TRUSS_TRY(db.rewrite_meta_pages());
    txid_ = newest;
  }
  auto& database = OpenDatabase::of(db);
  const std::vector<std::uint64_t> readers = database.readers();
  if (!readers.empty() && readers.front() < *txid_) return Status::kBlocked;
  TRUSS_ASSIGN(const bool more, database.erase_free_pages(next_page_));
  return more ? Status::kMore : Status::kDone;
}

/// Erases some free pages from the page `next` on, and advances it. Returns whether more remain.
Result<bool> Database::erase_free_pages(std::uint64_t& next) {
  TRUSS_TRY(permit_rewrite(fs_, path_));
  TRUSS_ASSIGN(const Tx writer_lock, begin_write());
  std::vector<Run> runs;
  const auto add = [&](Run run) {
    run = pages_between(std::max(run.first, next), run.first + run.count);
    if (run.count > 0) runs.push_back(run);
  };
  freelist().for_each_free(add);
  add(pages_between(state_.meta.high_water, file_bytes_ / page_size_));
  bool written = false;
  auto run = runs.begin();
  for (int i = 0; i < kErasedPiecesPerStep && run != runs.end(); ++i) {
    Result<bool> erased = erase_piece(*file_, *file_, page_size_, *run);
    if (!erased && is_out_of_space(erased.error())) return erased;
    if (!erased) die("erase free pages", erased.error());
    written = written || *erased;
    next = run->first;
    if (run->count == 0) ++run;
  }
  if (written) sync_commit("sync erased pages");
  return run != runs.end();
}

}  // namespace truss::bolt
