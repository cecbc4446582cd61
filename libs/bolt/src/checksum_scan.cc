#include "checksum_scan.h"

#include "page_source.h"
#include "truss/bolt/walk.h"

namespace truss::bolt {
namespace {

/// A page to scan, and the keys that depend on it.
struct Subtree {
  std::uint64_t id = 0;
  PageChecksum checksum;
  ByteView bucket{};  ///< the top-level bucket, or empty for the top level itself
  ByteView first{};
  std::optional<ByteView> end{};
  bool nested = false;  ///< in a deeper bucket; the keys are then those of the leaf that holds it
  int depth = 0;
  std::uint64_t run = 1;  ///< see PageSource::load()
};

std::string quoted_key(ByteView key) { return truss::quoted(key.substr(0, 64)); }

std::string affected_keys(const Subtree& at) {
  std::string text = at.bucket.empty() ? "; affected: all buckets"
                                       : "; affected: the keys of bucket " + quoted_key(at.bucket);
  if (!at.first.empty()) text += " from " + quoted_key(at.first);
  if (at.end) text += " below " + quoted_key(*at.end);
  return text;
}

std::uint64_t consecutive_children(const PageRef& branch, std::uint32_t i) {
  std::uint32_t run = 1;
  while (run < PageSource::kMaxRun && i + run < branch.count &&
         branch.child(i + run) == branch.child(i) + run)
    ++run;
  return run;
}

class ChecksumScan {
 public:
  ChecksumScan(const View& view, const VerifyPosition& start, const ScanOptions& options)
      : view_(view),
        start_(start),
        options_(options),
        source_(view, options.disk),
        seen_(view.page_limit) {}

  Verified run(const Meta& meta, VerifyPosition& position) {
    visit({meta.root, meta.root_checksum}, false);
    position = stopped_at_.value_or(VerifyPosition{.bucket = {}, .key = {}, .done = true});
    return std::move(result_);
  }

 private:
  /// Returns whether the page is known to be a leaf. All children of a branch have the same type.
  bool visit(const Subtree& at, bool is_leaf) {
    const bool wanted = !options_.wants || options_.wants(at.id, at.checksum);
    if (!wanted && is_leaf && !at.bucket.empty()) return true;
    std::string storage;
    const auto page = load(at, storage);
    result_.bytes += page ? page->bytes : view_.page_size;
    const Result<> scanned = !page        ? Unexpected(page.error())
                             : page->leaf ? leaf(*page, at)
                                          : branch(*page, at);
    if (!scanned) report(at, scanned.error());
    return page ? page->leaf : is_leaf;
  }

  Result<PageRef> load(const Subtree& at, std::string& storage) {
    TRUSS_ASSIGN(const PageRef page, source_.load(at.id, at.checksum, at.run, storage));
    if (at.depth <= kMaxWalkDepth && seen_.insert({at.id, std::uint64_t{page.overflow()} + 1}))
      return page;
    return Unexpected(
        view_.corrupt_page(at.id, "the page is referenced twice, or the tree is too deep"));
  }

  Result<> branch(const PageRef& page, const Subtree& at) {
    bool leaves = false;
    for (std::uint32_t i = 0; i < page.count && !stopped_at_; ++i) {
      TRUSS_ASSIGN(const Subtree below, child(page, i, at));
      // Skipping a leaf costs nothing, so a selective step does not end between two leaves.
      const bool may_stop = !leaves || !options_.wants;
      if (!is_behind(below) && !(may_stop && stops_at(below))) leaves = visit(below, leaves);
    }
    return {};
  }

  Result<Subtree> child(const PageRef& page, std::uint32_t i, const Subtree& parent) const {
    Subtree out = parent;
    out.id = page.child(i);
    if (parent.checksum) out.checksum = page.checksum(i);
    ++out.depth;
    out.run = options_.disk != nullptr && !options_.wants ? consecutive_children(page, i) : 1;
    if (parent.nested) return out;
    if (i > 0 && !page.key(i, out.first)) return bad_element(parent, i);
    if (i + 1 < page.count && !page.key(i + 1, out.end.emplace()))
      return bad_element(parent, i + 1);
    return out;
  }

  Result<> leaf(const PageRef& page, const Subtree& at) {
    for (std::uint32_t i = 0; i < page.count && !stopped_at_; ++i) {
      KeyValue pair;
      if (!page.pair(i, pair)) return bad_element(at, i);
      if (!pair.is_bucket) continue;
      if (pair.value.size() < kBucketHeaderBytes) return bad_element(at, i);
      bucket(pair, at);
    }
    return {};
  }

  void bucket(const KeyValue& element, const Subtree& parent) {
    Subtree root{load_le<std::uint64_t>(element.value.data()), std::nullopt, element.key};
    if (root.id == 0) return;  // the page of its parent covers an inline bucket
    if (parent.checksum) root.checksum = root_checksum_of(element.value);
    root.depth = parent.depth + 1;
    if (!parent.bucket.empty()) {
      root = {root.id, root.checksum, parent.bucket, parent.first, parent.end, true, root.depth};
    } else if (root.bucket < ByteView(start_.bucket) || stops_at(root)) {
      return;
    }
    visit(root, false);
  }

  /// Whether an earlier step has scanned all of the subtree.
  bool is_behind(const Subtree& at) const {
    if (at.nested || !at.end) return false;
    if (at.bucket.empty()) return *at.end <= ByteView(start_.bucket);
    return at.bucket == start_.bucket && *at.end <= ByteView(start_.key);
  }

  /// Ends this step before the subtree if the budget is spent and the position would advance.
  bool stops_at(const Subtree& at) {
    if (result_.bytes < options_.max_bytes || at.nested) return false;
    using Place = std::pair<ByteView, ByteView>;
    const Place place = at.bucket.empty() ? Place(at.first, {}) : Place(at.bucket, at.first);
    if (place <= Place(start_.bucket, start_.key)) return false;
    stopped_at_ = VerifyPosition{std::string(place.first), std::string(place.second)};
    return true;
  }

  Unexpected bad_element(const Subtree& at, std::uint32_t i) const {
    return Unexpected(view_.corrupt_page(at.id, "element " + std::to_string(i) + " is malformed"));
  }

  void report(const Subtree& at, const Error& error) {
    result_.corrupt.push_back({*view_.path, at.id, std::string(at.bucket), std::string(at.first),
                               std::optional<std::string>(at.end),
                               error.message + affected_keys(at)});
  }

  const View& view_;
  const VerifyPosition start_;
  const ScanOptions& options_;
  PageSource source_;
  PageSet seen_;
  Verified result_;
  std::optional<VerifyPosition> stopped_at_;
};

}  // namespace

Verified scan(const View& view, const Meta& meta, VerifyPosition& position,
              const ScanOptions& options) {
  if (position.done) return {};
  return ChecksumScan(view, position, options).run(meta, position);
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
