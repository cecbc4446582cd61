#include "checksum_scan.h"

#include "truss/bolt/tree_walk.h"

namespace truss::bolt {
namespace {

std::string quoted_key(ByteView key) { return truss::quoted(key.substr(0, 64)); }

std::string affected_keys(const Corruption& at) {
  std::string text = at.bucket.empty() ? "; affected: all buckets"
                                       : "; affected: the keys of bucket " + quoted_key(at.bucket);
  if (!at.first.empty()) text += " from " + quoted_key(at.first);
  if (at.end) text += " below " + quoted_key(*at.end);
  return text;
}

/// Returns how many children, from the child `i` on, are adjacent in the file and can share a read.
std::uint64_t consecutive_children(const PageRef& branch, std::uint32_t i) {
  std::uint32_t run = 1;
  while (run < PageSource::kMaxRun && i + run < branch.count &&
         branch.child(i + run) == branch.child(i) + run)
    ++run;
  return run;
}

/// Verifies pages from a position on, and records each corrupt page instead of stopping there. It
/// stops when it has read `max_bytes`, and stores where the next step resumes. `nesting` is 0 among
/// the bucket names, and 1 in a top-level bucket. Deeper buckets are never split between steps.
///
/// With `options_.wants`, the scan is selective: it skips the leaves for which that function
/// returns false. A page's type is unknown until it is read, so the first child of a branch is
/// always read. If that child is a leaf, so are its siblings (`among_leaves_`), and they can be
/// skipped.
class ChecksumScan : public TreeWalk<ChecksumScan> {
 public:
  ChecksumScan(const View& view, PageSet& seen, VerifyPosition& position,
               const ScanOptions& options)
      : TreeWalk(view, options.disk, &seen),
        start_(position),
        position_(position),
        options_(options) {}

  Verified run(const Meta& meta) {
    position_ = {.bucket = {}, .key = {}, .done = true};  // unless stops_at() overwrites it
    visit_subtree(PageWalk::whole(meta));
    return std::move(result_);
  }

  void visit_subtree(const Subtree& at) {
    const bool wanted = !options_.wants || options_.wants(at.root, at.checksum);
    if (wanted || !among_leaves_ || at.nesting == 0) TreeWalk::visit_subtree(at);
  }

  Result<PageRef> load(const Subtree& at, std::string& storage) {
    auto page = TreeWalk::load(at, storage, std::exchange(run_, 1));
    result_.bytes += page ? page->bytes : view_.page_size;
    return page;
  }

  void visit_page(const PageRef& page, const Subtree& at) {
    among_leaves_ = false;
    TreeWalk::visit_page(page, at);
    among_leaves_ = page.leaf;
  }

  void visit_child(const PageRef& parent, std::uint32_t i, const Subtree& at) {
    // Skipping a leaf costs nothing, so a selective step does not end between two leaves.
    const bool may_stop = !among_leaves_ || !options_.wants;
    if (at.nesting <= 1) {
      if (at.bounds.has_high && place_of(at, at.bounds.high) <= start()) return;  // already scanned
      if (may_stop && stops_at(place_of(at, at.bounds.low))) return;
    }
    if (options_.disk != nullptr && !options_.wants) run_ = consecutive_children(parent, i);
    visit_subtree(at);
  }

  void visit_bucket(const KeyValue& element, const Subtree& at) {
    if (is_inline(element)) return;  // The page of its parent covers it.
    if (at.nesting == 0) bucket_ = element.key;
    if (at.nesting == 0 && (bucket_ < ByteView(start_.bucket) || stops_at({bucket_, {}}))) return;
    if (at.nesting == 1) around_nested_ = at.bounds;
    among_leaves_ = false;
    TreeWalk::visit_bucket(element, at);
  }

  void on_fault(const Subtree& at, const Error& error) {
    const KeyBounds& keys = at.nesting > 1 ? around_nested_ : at.bounds;
    Corruption found{*view_.path,           at.root,    std::string(at.nesting > 0 ? bucket_ : ""),
                     std::string(keys.low), keys.end(), error.message};
    found.message += affected_keys(found);
    result_.corrupt.push_back(std::move(found));
  }

 private:
  using Place = std::pair<ByteView, ByteView>;  ///< a top-level bucket and a key in it

  Place start() const { return {start_.bucket, start_.key}; }
  Place place_of(const Subtree& at, ByteView key) const {
    return at.nesting == 0 ? Place(key, {}) : Place(bucket_, key);
  }

  /// Ends this step before `place` if the budget is spent and the position would advance.
  bool stops_at(const Place& place) {
    if (result_.bytes < options_.max_bytes || place <= start()) return false;
    position_ = {std::string(place.first), std::string(place.second)};
    stop();
    return true;
  }

  const VerifyPosition start_;
  VerifyPosition& position_;
  const ScanOptions& options_;
  Verified result_;
  ByteView bucket_;            ///< the current top-level bucket
  KeyBounds around_nested_;    ///< the bounds of its leaf that holds the current nested bucket
  bool among_leaves_ = false;  ///< An earlier sibling was a leaf, so the next page is one too.
  std::uint64_t run_ = 1;      ///< the number of adjacent pages that the next load() may read
};

}  // namespace

Verified scan(const View& view, const Meta& meta, VerifyPosition& position,
              const ScanOptions& options) {
  if (position.done) return {};
  PageSet seen(view.page_limit);
  return ChecksumScan(view, seen, position, options).run(meta);
}

std::vector<Corruption> scan_all(const View& view, const Meta& meta, const ScanOptions& options) {
  VerifyPosition position;
  return scan(view, meta, position, options).corrupt;
}

std::vector<Corruption> locate_corruption(const View& view, const Meta& meta, std::uint64_t id) {
  const auto is_suspect = [id](std::uint64_t page, PageChecksum) { return page == id; };
  std::vector<Corruption> found = scan_all(view, meta, {.wants = is_suspect});
  if (found.empty()) found.push_back({*view.path, id, {}, {}, {}, view.explain(id).message});
  return found;
}

}  // namespace truss::bolt
