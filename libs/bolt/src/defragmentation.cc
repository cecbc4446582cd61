#include "defragmentation.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "bucket_impl.h"
#include "open_database.h"
#include "truss/bolt/unused_space.h"
#include "tx_impl.h"

// Shrinks a file that is in use. A pass sets `limit_`, a page ID slightly above the number of pages
// in use, and visits all leaves in key order over many commits. It merges sparse leaves, and loads
// the leaves that end above the limit into memory, so that the commit rewrites them below it.
//
// Each commit calls advance(), which is in one of these states:
// 1. Idle (`limit_` is 0): due() counts down `rest_`, the commits until the next pass may start.
// 2. Moving: a Pass object does this commit's share, and saves its position in `tree_` and `key_`.
// 3. Settling (`settling_` > 0): settle() counts the commits until the old pages are free.
// `waited_` counts the commits spent waiting for freed pages to become reusable. `blocked_` means
// that an old reader held pages during the pass; the rest then ends when that reader is gone.
namespace truss::bolt {
namespace {

/// The number of commits after a pass until the file can shrink. Pages released by a commit become
/// free two commits later, and that commit's root is the first to exclude them. After the third
/// commit, both roots exclude them.
constexpr unsigned kSettling = 3;
/// The bounds of the delay after a pass that did not shrink the file, in commits.
constexpr std::uint64_t kFirstRest = 16;
constexpr std::uint64_t kLongestRest = 1 << 14;
/// The number of leaves to examine for each page that a commit may write.
constexpr std::uint64_t kLeavesScannedPerPage = 8;
/// The fill factor of merged leaves, the same as in a copy made by `bbolt compact`.
constexpr double kFill = 0.9;

struct Leaf {
  ByteView key;            ///< the leaf's key in its parent branch
  std::uint64_t page = 0;  ///< 0 if the leaf is already in memory
  std::uint64_t pages = 1;
  TreeRef contents;
};

/// The parent branch of the leaf that holds a key.
struct Branch {
  TreeRef at;  ///< the branch, or the leaf itself if it is the root
  std::uint32_t index = 0;
  int depth = 0;                 ///< 0 for the root
  std::optional<ByteView> next;  ///< the first key after this branch
  bool must_move = false;        ///< a page on the path from the root must move
};

/// Returns the number of pages that `leaves` would take if they were merged, and then split as a
/// commit does that. Returns nullopt if a leaf is corrupt.
std::optional<std::uint64_t> pages_if_merged(std::span<const Leaf> leaves, const Tx::Impl& tx) {
  const std::uint64_t page_size = tx.view.page_size;
  const auto full_bytes = static_cast<std::uint64_t>(static_cast<double>(page_size) * kFill);
  const std::uint64_t per_item = kElementBytes + (tx.writes_checksums() ? kChecksumBytes : 0);
  const std::uint64_t trailer = tx.writes_checksums() ? kTrailerBytes : 0;
  std::uint64_t pages = 0, items = 0, bytes = kHeaderBytes;
  const auto end_leaf = [&] {
    pages += (std::exchange(bytes, kHeaderBytes) + trailer + page_size - 1) / page_size;
    items = 0;
  };
  for (const Leaf& leaf : leaves) {
    for (std::uint32_t i = 0; i < leaf.contents.count(); ++i) {
      KeyValue pair;
      if (!leaf.contents.pair(i, pair)) return std::nullopt;
      const std::uint64_t item_bytes = per_item + pair.key.size() + pair.value.size();
      if (items >= kMinKeysPerPage && bytes + item_bytes > full_bytes) end_leaf();
      bytes += item_bytes;
      ++items;
    }
  }
  end_leaf();
  return pages;
}

/// Returns the range that begins at a gap, has `max_used` other pages, and has the most free pages
/// below `limit`. The range is empty if there is no gap.
Run emptiest_range(const Freelist& list, std::uint64_t limit, std::uint64_t max_used) {
  std::deque<Run> gaps;
  std::uint64_t free = 0, most_free = 0;
  Run best;
  list.for_each_free([&](Run gap) {
    if (gap.first >= limit) return;
    gap.count = std::min(gap.count, limit - gap.first);
    gaps.push_back(gap);
    free += gap.count;
    const auto length = [&] { return gap.first + gap.count - gaps.front().first; };
    for (; length() - free > max_used; gaps.pop_front()) free -= gaps.front().count;
    if (free <= most_free) return;
    most_free = free;
    best = {gaps.front().first, std::min(free + max_used, list.high_water() - gaps.front().first)};
  });
  return best;
}

}  // namespace

/// Performs one commit's share of a pass. It repeatedly finds the branch above the current key, and
/// merges or moves the leaves of that branch, until one of its two budgets is spent.
class Defragmentation::Pass {
 public:
  Pass(Defragmentation& pass, Tx::Impl& tx, std::uint64_t pages)
      : pass_(pass), tx_(tx), pages_(pages), scan_budget_(pages * kLeavesScannedPerPage) {}
  ~Pass() {
    for (const Run run : reserved_) tx_.writer->freelist.unreserve(run);
  }
  Pass(const Pass&) = delete;
  Pass& operator=(const Pass&) = delete;

  Result<bool> run() {
    while (pages_ > 0 && scan_budget_ > 0) {
      const auto tree = current_bucket();
      if (!tree || *tree == nullptr) {  // the pass is complete, or the file is corrupt
        pass_.settling_ = kSettling;
        break;
      }
      if (Branch branch; find(**tree, branch)) {
        TRUSS_TRY(process_leaves(**tree, branch));
      } else {
        next_bucket();
      }
    }
    return moved_;
  }

 private:
  /// Returns the current bucket, or the next one if it no longer exists. Returns null at the end.
  Result<Bucket::Impl*> current_bucket() {
    if (pass_.tree_.empty()) return &tx_.root;
    Cursor buckets = Bucket(&tx_.root).cursor();
    TRUSS_ASSIGN(const auto found, buckets.seek(pass_.tree_));
    if (!found) return nullptr;
    if (found->key != pass_.tree_) pass_.key_.clear();
    pass_.tree_ = found->key;
    return tx_.root.open(pass_.tree_);
  }
  /// Advances to the smallest name after the current bucket's.
  void next_bucket() {
    pass_.tree_.push_back('\0');
    pass_.key_.clear();
  }

  /// Finds the branch for the current key. Returns false for an inline bucket or a corrupt page.
  bool find(Bucket::Impl& tree, Branch& out) const {
    if (!tree.top(out.at)) return false;
    if (!out.at.node) out.must_move = pass_.must_move(tree.root);
    if (out.at.leaf()) return true;
    for (; out.depth < kMaxDepth; ++out.depth) {
      if (!out.at.child_index(pass_.key_, out.index)) return false;
      TreeRef below;
      if (!out.at.child(tx_.view, out.index, below)) return false;
      if (below.leaf()) return true;
      if (ByteView key; out.index + 1 < out.at.count()) {
        if (!out.at.key(out.index + 1, key)) return false;
        out.next = key;
      }
      out.must_move = out.must_move || pass_.must_move(out.at.child_page(out.index));
      out.at = below;
    }
    return false;
  }

  /// Processes the leaves of `branch` that fit the budgets, and advances the current key past them.
  Result<> process_leaves(Bucket::Impl& tree, const Branch& branch) {
    if (branch.at.leaf()) {
      --scan_budget_;
      if (branch.must_move) moved_ = tree.root_in_memory().has_value() || moved_;
      next_bucket();
      return {};
    }
    std::vector<Leaf> leaves;
    std::uint32_t i = branch.index;
    for (std::uint64_t pages = 0;
         i < branch.at.count() && pages < pages_ && leaves.size() < scan_budget_; ++i) {
      Leaf leaf;
      if (!read_leaf(branch.at, i, leaf)) continue;
      leaves.push_back(leaf);
      pages += pass_.must_move(leaf.page, leaf.pages) ? leaf.pages : 1;
    }
    scan_budget_ -= std::min(scan_budget_, leaves.size() + 1);
    const std::optional<ByteView> next = key_after(branch, i);
    if (branch.must_move && !leaves.empty()) load_branches(tree, leaves.front(), branch.depth);
    TRUSS_TRY(process_leaves(tree, leaves));
    go_to(next);
    return {};
  }

  static std::optional<ByteView> key_after(const Branch& branch, std::uint32_t i) {
    if (i >= branch.at.count()) return branch.next;
    ByteView key;
    if (!branch.at.key(i, key)) return std::nullopt;
    return key;
  }
  /// Advances to `key`. Skips to the next bucket if the key does not increase, because the pass
  /// would never end in a corrupt file.
  void go_to(const std::optional<ByteView>& key) {
    if (!key || *key <= ByteView(pass_.key_)) return next_bucket();
    pass_.key_ = *key;
  }

  bool read_leaf(const TreeRef& branch, std::uint32_t i, Leaf& out) const {
    TreeRef& leaf = out.contents;
    if (!branch.key(i, out.key) || !branch.child(tx_.view, i, leaf) || !leaf.leaf()) return false;
    out.page = branch.child_page(i);
    out.pages = leaf.node ? (leaf.node->bytes() + tx_.view.page_size - 1) / tx_.view.page_size
                          : std::uint64_t{leaf.page.overflow()} + 1;
    return true;
  }

  /// Merges runs of single-page leaves where that saves enough pages, and moves the other leaves if
  /// they must move.
  Result<> process_leaves(Bucket::Impl& tree, std::span<const Leaf> leaves) {
    while (!leaves.empty()) {
      const auto large = std::find_if(leaves.begin(), leaves.end(),
                                      [](const Leaf& leaf) { return leaf.pages > 1; });
      const auto small = static_cast<std::size_t>(large - leaves.begin());
      if (saves_enough_pages(leaves.first(small))) {
        TRUSS_TRY(join(tree, leaves.first(small)));
      } else {
        for (const Leaf& leaf : leaves.first(small)) move(tree, leaf);
      }
      if (small < leaves.size()) move(tree, leaves[small]);
      leaves = leaves.subspan(std::min(small + 1, leaves.size()));
    }
    return {};
  }

  /// Whether merging `leaves` would save a fifth of their pages, or a 64th in a packing pass.
  bool saves_enough_pages(std::span<const Leaf> leaves) const {
    if (leaves.size() < 2) return false;
    const std::uint64_t pages = pages_if_merged(leaves, tx_).value_or(leaves.size());
    return pages < leaves.size() &&
           (leaves.size() - pages) * (pass_.packs_ ? 64 : 5) >= leaves.size();
  }

  /// Merges adjacent leaves. Does nothing if they cannot all be loaded.
  Result<> join(Bucket::Impl& tree, std::span<const Leaf> leaves) {
    Path path;
    if (!tree.descend(leaves.front().key, path) || path.depth == 0) return {};
    const Path::Step& above = path.steps[path.depth - 1];
    const auto count = static_cast<std::uint32_t>(leaves.size());
    moved_ = true;
    for (std::uint32_t i = above.index; i < std::min(above.index + count, above.node->count); ++i) {
      const auto leaf = tree.child_in_memory(*above.node, i);
      if (!leaf || !(*leaf)->leaf) return {};
    }
    tree.fill = std::max(tree.fill, kFill);
    pages_ -= std::min<std::uint64_t>(pages_, count);
    return tree.join(*above.node, above.index, count);
  }

  /// Moves a leaf out of the evacuated range, or from the end of the file to a lower place. That
  /// place is reserved, because a second leaf that counted on it would enlarge the file.
  void move(Bucket::Impl& tree, const Leaf& leaf) {
    pass_.largest_leaf_ = std::max(pass_.largest_leaf_, leaf.pages);
    if (!pass_.must_move(leaf.page, leaf.pages)) return;
    if (pass_.evacuated_.count > 0) return load_leaf(tree, leaf);
    const std::optional<Run> place = tx_.writer->freelist.reserve(leaf.pages, leaf.page);
    if (!place) return;
    reserved_.push_back(*place);
    load_leaf(tree, leaf);
  }

  /// Loads the branches above `leaf`, whose parent is at `depth`. The leaf itself may fit no gap.
  void load_branches(Bucket::Impl& tree, const Leaf& leaf, int depth) {
    Result<Node*> node = tree.root_in_memory();
    for (int level = 0; level < depth && node && !(*node)->leaf; ++level) {
      node = tree.child_in_memory(**node, (*node)->child_index(leaf.key));
    }
    moved_ = true;
    pages_ -= std::min<std::uint64_t>(pages_, 1);
  }

  /// Loads a leaf and its ancestors into memory, so that the commit rewrites them.
  void load_leaf(Bucket::Impl& tree, const Leaf& leaf) {
    Path path;
    static_cast<void>(tree.descend(leaf.key, path));
    moved_ = true;
    pages_ -= std::min(pages_, leaf.pages);
  }

  Defragmentation& pass_;  ///< the state of the pass, which outlives this commit
  Tx::Impl& tx_;
  std::uint64_t pages_;        ///< pages that this commit may still move
  std::uint64_t scan_budget_;  ///< leaves that this commit may still examine
  bool moved_ = false;         ///< a page was loaded for rewriting; the result of run()
  std::vector<Run> reserved_;  ///< the places of the leaves that this commit moves down
};

/// The limit is slightly above the number of pages in use, because commits continue to write during
/// the pass.
std::uint64_t Defragmentation::limit_for(const Freelist& list) {
  constexpr std::uint64_t kMinSlackPages = 8;
  const std::uint64_t used = list.high_water() - spare(list);
  return used + used / 16 + kMinSlackPages;
}

/// Whether at least `min_free_` pages and a fifth of the file are free or pending.
bool Defragmentation::worthwhile(const Freelist& list) const {
  return spare(list) >= min_free_ && spare(list) * 5 >= list.high_water() &&
         limit_for(list) < list.high_water();
}

void Defragmentation::begin(Freelist& list) {
  limit_ = limit_for(list);
  list.prefer_below(limit_);
  high_water_ = list.high_water();
  tree_.clear();
  key_.clear();
  settling_ = waited_ = 0;
  evacuated_ = {};
  packs_ = false;
  largest_leaf_ = 0;
}

void Defragmentation::begin_packing(Freelist& list, std::uint64_t limit) {
  begin(list);
  limit_ = std::max<std::uint64_t>(limit, kFirstDataPage);
  list.prefer_below(limit_);
  packs_ = true;
  blocked_ = false;
}

/// The range must be able to hold two of the largest leaves. It is not larger than necessary,
/// because the file grows if its pages fit nowhere else.
bool Defragmentation::begin_evacuation(Freelist& list) {
  const std::uint64_t max_used = std::max(list.high_water() / 8, 2 * largest_leaf_);
  const Run range = emptiest_range(list, limit_for(list), max_used);
  if (range.count == 0) return false;
  begin(list);
  evacuated_ = range;
  return true;
}

bool Defragmentation::must_move(std::uint64_t page, std::uint64_t pages) const {
  if (evacuated_.count == 0) return page + pages > limit_;
  return page >= evacuated_.first && page < evacuated_.first + evacuated_.count;
}

bool Defragmentation::is_old_reader(std::uint64_t reader_txid, std::uint64_t txid) {
  return reader_txid + kSettling <= txid;
}

void Defragmentation::note_old_reader(bool present) {
  if (active()) {
    blocked_ = blocked_ || present;
  } else if (!present && std::exchange(blocked_, false)) {
    rest_ = 0;
  }
}

/// Whether to start a pass now. Recently freed pages cannot be reused yet, so this waits a few
/// commits for them. It does not wait longer, because readers may hold them indefinitely.
bool Defragmentation::due(const Freelist& list) {
  if (!by_itself_) return false;
  if (rest_ > 0) --rest_;
  if (rest_ > 0 || !worthwhile(list)) return false;
  return list.free_count() >= spare(list) / 2 || ++waited_ >= kSettling;
}

Result<bool> Defragmentation::advance(Tx::Impl& tx, std::uint64_t pages) {
  Freelist& list = tx.writer->freelist;
  if (settling_ > 0) {
    settle(list);
    return false;
  }
  if (!active() && due(list)) begin(list);
  if (!active() || pages == 0) return false;
  // An old reader keeps every replaced page, so unlimited packing would enlarge the file.
  if (!packs_ || blocked_) pages = std::min(pages, list.free_count() / 2);
  if (pages == 0 && ++waited_ >= kSettling) settling_ = kSettling;  // readers hold all freed pages
  list.avoid(evacuated_);
  return Pass(*this, tx, pages).run();
}

/// Counts down the commits after a pass, and then ends it. If the file has not shrunk by more than
/// a sixteenth, for example because of a long reader, the delay before the next pass doubles.
void Defragmentation::settle(Freelist& list) {
  if (--settling_ > 0) return;
  const bool smaller = list.high_water() < high_water_ - high_water_ / 16;
  rest_ = smaller ? 0 : next_rest_;
  blocked_ = blocked_ && !smaller;
  next_rest_ = smaller ? kFirstRest : std::min(2 * next_rest_, kLongestRest);
  limit_ = 0;
  list.prefer_below(0);
  evacuated_ = {};
}

Result<> pack_below(DB& db, std::uint64_t target_bytes) {
  TRUSS_ASSIGN(const Tx writer_lock, db.begin_write());
  OpenDatabase::of(db).begin_packing((std::max<std::uint64_t>(target_bytes, 1) - 1) /
                                     db.page_size());
  return {};
}

Result<bool> join_gaps(DB& db) {
  TRUSS_ASSIGN(const Tx writer_lock, db.begin_write());
  return OpenDatabase::of(db).begin_evacuation();
}

}  // namespace truss::bolt
