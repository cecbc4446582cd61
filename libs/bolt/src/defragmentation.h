#pragma once

#include <cstdint>
#include <string>

#include "freelist.h"

namespace truss::bolt {

/// Shrinks a file while it is in use, by moving a few pages in each commit.
///
/// A pass visits all leaves in key order. It sets a page limit slightly above the number of pages
/// in use, and loads the leaves that end above the limit into memory so that the commit rewrites
/// them. During the pass, new pages are allocated below the limit. Adjacent leaves are merged if
/// that saves pages. A few commits after the pass, neither root uses the end of the file, and the
/// file can be truncated.
///
/// A leaf stays if no gap below it is large enough. An evacuation is a pass that instead empties
/// one range of the file, so that the small gaps in that range become one large gap. When the next
/// pass fills that gap from its start, the remainder has moved toward the end of the file.
///
/// Thread: the writer's.
class Defragmentation {
 public:
  /// If `pages` (per commit) is not 0, a pass starts automatically once at least `min_free` pages
  /// are free.
  Defragmentation(std::uint64_t pages, std::uint64_t min_free)
      : by_itself_(pages > 0), min_free_(min_free) {}

  /// Starts a pass, regardless of the number of free pages.
  void begin(Freelist& list);
  /// Starts a pass with the page limit `limit` that also merges leaves for small savings.
  void begin_packing(Freelist& list, std::uint64_t limit);
  /// Starts an evacuation of the range that yields the largest gap. Returns false, and does
  /// nothing, if there is no gap.
  bool begin_evacuation(Freelist& list);
  /// Loads up to `pages` pages into memory so that the commit moves them. Call it once per commit,
  /// before the nodes are written. Returns whether any page was loaded.
  /// Errors: kCorruption, after which the commit must fail.
  Result<bool> advance(Tx::Impl& tx, std::uint64_t pages);
  /// Whether a reader of `reader_txid` holds pages that would otherwise be free at `txid`.
  static bool is_old_reader(std::uint64_t reader_txid, std::uint64_t txid);
  /// Call it before each commit. If an old reader kept the last pass from shrinking the file, the
  /// delay before the next pass ends as soon as no old reader is `present`.
  void note_old_reader(bool present);
  /// Whether a pass is running, or the pages that it released are not yet free.
  bool active() const { return limit_ > 0; }
  /// Whether the next commit would start or continue a pass, unless an old reader is present.
  bool wanted(const Freelist& list) const {
    return active() || (by_itself_ && (rest_ == 0 || blocked_) && worthwhile(list));
  }

 private:
  class Pass;
  static std::uint64_t spare(const Freelist& list) {
    return list.free_count() + list.pending_count();
  }
  static std::uint64_t limit_for(const Freelist& list);
  bool worthwhile(const Freelist& list) const;
  bool must_move(std::uint64_t page, std::uint64_t pages = 1) const;
  bool due(const Freelist& list);
  void settle(Freelist& list);

  const bool by_itself_;  ///< passes start automatically
  const std::uint64_t min_free_;
  std::uint64_t limit_ = 0;         ///< the page limit, or 0 if no pass is active
  std::uint64_t high_water_ = 0;    ///< the high-water mark at the start of the pass
  Run evacuated_;                   ///< the range to empty; no pages unless this is an evacuation
  bool packs_ = false;              ///< begin_packing() has started the pass
  std::uint64_t largest_leaf_ = 0;  ///< in pages, of those that the pass has seen
  std::string tree_;                ///< the current bucket, or empty for the top level
  std::string key_;                 ///< the first key in `tree_` not yet visited
  unsigned settling_ = 0;           ///< commits left until all moved pages are free
  unsigned waited_ = 0;             ///< commits spent waiting for pending pages to become free
  std::uint64_t rest_ = 0;          ///< commits left before the next pass may start
  bool blocked_ = false;            ///< an old reader was present during the last pass
  std::uint64_t next_rest_ = 16;    ///< the value of `rest_` after an unsuccessful pass
};

}  // namespace truss::bolt
