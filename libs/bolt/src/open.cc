#include <algorithm>
#include <chrono>
#include <thread>

#include "database.h"
#include "root_difference.h"
#include "truss/bolt/freelist_page.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/walk.h"
#include "truss/common/check.h"
#include "truss/common/space_claims.h"

namespace truss::bolt {
namespace {

Result<> prepare_for_writer(MetaChoice& choice, const std::string& path) {
  // The free pages are found by a walk then. Readers keep the number, so that a check names it.
  for (Meta* meta : {&choice.meta, &choice.other})
    if (freelist_out_of_range(*meta)) meta->freelist = kNoFreelist;
  if (choice.meta.page_size <= kMaxWrittenPageSize) return {};
  return fail(Code::kFailedPrecondition,
              "bolt " + path + ": pages of " + std::to_string(choice.meta.page_size) +
                  " bytes are supported only for reading; use `boltctl compact --page-size` to "
                  "make a copy with smaller pages");
}

}  // namespace

unsigned Database::walk_threads(const Meta& meta) const {
  constexpr std::uint64_t kWorthwhile = 4096;
  constexpr unsigned kMaxThreads = 256;
  return meta.high_water < kWorthwhile ? 1 : std::clamp(options_.walk_threads, 1U, kMaxThreads);
}

Result<> Database::open_file() {
  TRUSS_ASSIGN(file_, options_.read_only ? open_existing(fs_, path_, options_)
                                         : open_or_create(fs_, path_, options_));
  return {};
}

/// Opens the file as soon as its lock is free. By its name each time: it may have been replaced.
Result<> Database::await_file() {
  constexpr Duration kPause = std::chrono::milliseconds(50);  // as bbolt
  for (Duration left = options_.lock_timeout;; left -= kPause) {
    auto opened = open_file();
    if (opened || opened.error().code != Code::kUnavailable) return opened;
    if (left <= Duration{}) return opened;
    const Duration pause = std::min(kPause, left);
    options_.sleep ? options_.sleep(pause) : std::this_thread::sleep_for(pause);
  }
}

Result<> Database::choose_state(MetaChoice& choice) const {
  if (options_.txid == 0 || choice.meta.txid == options_.txid) return {};
  if (!options_.read_only) {
    return fail(
        Code::kNotFound,
        "bolt " + path_ +
            ": only the newest transaction can be opened for writing; set read_only with txid");
  }
  if (!choice.other_valid || choice.other.txid != options_.txid) {
    return fail(Code::kNotFound, "bolt " + path_ +
                                     ": neither of the two meta pages records transaction " +
                                     std::to_string(options_.txid));
  }
  choice.meta = choice.other;
  choice.slot = 1 - choice.slot;
  return {};
}

Result<> Database::load_state() {
  TRUSS_ASSIGN(file_bytes_, file_->size());
  TRUSS_ASSIGN(const std::string head, read_head(*file_));
  TRUSS_ASSIGN(MetaChoice choice, choose_meta(head, path_));
  TRUSS_TRY(choose_state(choice));
  if (!options_.read_only) TRUSS_TRY(prepare_for_writer(choice, path_));
  page_size_ = choice.meta.page_size;
  damaged_meta_ = !choice.other_valid;
  const std::uint64_t file_pages = file_bytes_ / page_size_;
  if (!options_.read_only && file_pages < choice.meta.high_water) {
    return fail(Code::kCorruption, "bolt " + path_ + ": file of " + std::to_string(file_bytes_) +
                                       " bytes is truncated: it should extend to page " +
                                       std::to_string(choice.meta.high_water - 1) +
                                       ", which ends at offset " +
                                       std::to_string(choice.meta.high_water * page_size_));
  }
  if (choice.other_valid && !options_.read_only) older_ = choice.other;
  const std::uint64_t high_water = std::max(choice.meta.high_water, choice.other.high_water);
  TRUSS_ASSIGN(auto mapping, map(std::min(file_pages, high_water) * page_size_));
  state_ = {choice.meta, choice.slot, std::move(mapping), file_pages};
  return {};
}

/// What only the root before the newest has, ascending.
std::vector<Run> Database::pages_of_older(const PageSet& used) const {
  if (!older_ || used.contains(older_->root)) return {};
  State state = state_;
  state.meta = *older_;
  const View view = view_of(std::move(state));
  std::vector<Run> runs;
  const auto note = [&](const PageRef& page) {
    const Run run{page.id(), std::uint64_t{page.overflow()} + 1};
    runs.push_back(run);
    for (std::uint64_t i = 0; i < run.count; ++i) {
      if (used.contains(run.first + i)) return false;
    }
    return runs.size() <= used.limit();  // else a loop
  };
  if (!walk_difference(view, *file_, older_->root, used, note, [](std::uint64_t) {})) return {};
  std::sort(runs.begin(), runs.end(), [](Run a, Run b) { return a.first < b.first; });
  for (std::size_t i = 1; i < runs.size(); ++i) {
    if (runs[i - 1].first + runs[i - 1].count > runs[i].first) return {};  // it is damaged
  }
  return runs;
}

/// The pages of `held` in a run that the newest root doesn't use are free after the next commit.
void Database::load_gap(Run run, const std::vector<Run>& held) {
  const auto load = [&](std::uint64_t end) {
    if (end == run.first || writer_->freelist.load({run.first, end - run.first})) return;
    check_failed("gap loads", __FILE__, __LINE__);
  };
  const std::uint64_t end = run.first + run.count;
  auto next = std::lower_bound(held.begin(), held.end(), run.first,
                               [](Run a, std::uint64_t page) { return a.first < page; });
  for (; next != held.end() && next->first + next->count <= end; ++next) {
    load(next->first);
    writer_->freelist.hold(*next, state_.meta.txid);
    run.first = next->first + next->count;
  }
  load(end);
}

Result<> Database::load_freelist(const View& view, const OpenHints& hints) {
  Freelist& list = writer_->freelist;
  auto read = read_freelist(view, state_.meta, *file_);
  // The tree says which pages are free, so a freelist with a wrong checksum loses nothing.
  if (view.checksums && !read) state_.meta.freelist = kNoFreelist;
  if (state_.meta.freelist == kNoFreelist) {
    const auto load_gaps = [&](const PageSet& used) {
      const std::vector<Run> held = pages_of_older(used);
      used.for_each_gap(kFirstDataPage, state_.meta.high_water,
                        [&](Run run) { load_gap(run, held); });
    };
    if (const PageSet* known = hints.reachable;
        known != nullptr && known->limit() == view.page_limit &&
        (hints.reachable_txid == 0 || hints.reachable_txid == state_.meta.txid)) {
      load_gaps(*known);
      return {};
    }
    TRUSS_ASSIGN(const PageSet used,
                 reachable_pages(view, state_.meta, walk_threads(state_.meta), hints.known_leaves));
    load_gaps(used);
    return {};
  }
  TRUSS_ASSIGN(const StoredFreelist stored, std::move(read));
  Run run{kFirstDataPage, 0};
  for (const std::uint64_t id : stored.ids) {
    const bool own = id >= stored.pages.first && id < stored.pages.first + stored.pages.count;
    if (!own && id >= run.first + run.count && id < list.high_water()) {
      if (id > run.first + run.count) load_gap(std::exchange(run, {id, 0}), {});
      ++run.count;
      continue;
    }
    return fail(Code::kCorruption,
                "bolt " + path_ + ": freelist on page " + std::to_string(stored.pages.first) +
                    " lists page " + std::to_string(id) +
                    ", which is out of range, is listed twice, or holds the freelist itself");
  }
  load_gap(run, {});
  return {};
}

/// A file without a list of free pages gets one at once if it is to be kept in the file.
Result<> Database::store_missing_freelist() {
  if (options_.no_freelist_sync || state_.meta.freelist != kNoFreelist) return {};
  return rewrite_freelist();
}

Result<> Database::open(const OpenHints& hints) {
  if (options_.page_size != 0 && !valid_page_size(options_.page_size)) {
    return fail(Code::kInvalidArgument, "bolt " + path_ + ": page size " +
                                            std::to_string(options_.page_size) +
                                            " is not a power of two in [1024, 65536]");
  }
  TRUSS_TRY(await_file());
  TRUSS_TRY(load_state());
  if (options_.read_only) return {};
  // A writer that was killed may not have synced the newest meta page. The previous root must then
  // survive the next commit, but pages_of_older() protects it only if no freelist is stored.
  const bool reuses_older =
      older_ && state_.meta.txid > 1 &&
      (state_.meta.freelist != kNoFreelist || older_->freelist != kNoFreelist);
  if (reuses_older && !options_.no_sync) TRUSS_TRY(file_->sync_data());
  TRUSS_TRY(claim_space(fs_, path_, state_.meta.high_water * page_size_));
  writer_ = std::make_unique<Writer>(options_, page_size_, state_.meta.high_water);
  to_cut_ = options_.defragment_pages > 0;  // a crash may have come before it
  TRUSS_TRY(load_freelist(view_of(state_), hints));
  count_pages();
  return store_missing_freelist();
}

}  // namespace truss::bolt
