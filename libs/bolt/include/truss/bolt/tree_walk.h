#pragma once

#include <optional>
#include <string>
#include <utility>

#include "truss/bolt/page_source.h"
#include "truss/bolt/walk.h"

namespace truss::bolt {

/// The traversal on which all walks of a stored tree are built. It passes each page's checksum and
/// key bounds down from its parent, verifies the page, and terminates even on a corrupt file.
///
/// `Visitor` derives from this class, and redefines the steps that it needs. It calls the base
/// version of a step to continue below it, or returns to skip that part. The steps nest in this
/// order: visit_subtree(), load(), visit_page(), and then either visit_branch() and visit_child(),
/// or visit_leaf(), visit_pair(), visit_bucket() and visit_contents(). Thread: one.
template <class Visitor>
class TreeWalk {
 public:
  /// Reads from `disk`, or from the view's mapping if that is null. If `seen` is not null, it
  /// receives the pages, and a second reference to one is a fault. All three are borrowed.
  TreeWalk(const View& view, File* disk, PageSet* seen) : view_(view), seen_(seen) {
    if (disk != nullptr) source_.emplace(view, *disk);
  }
  bool stopped() const { return stopped_; }
  /// Returns the error that ended the walk, if any.
  const Result<>& status() const { return status_; }

  void visit_subtree(const Subtree& at) {
    if (stopped_) return;
    std::string storage;
    const Result<PageRef> page = self().load(at, storage);
    if (!page) return self().on_lost_page(at, page.error());
    if (at.depth > kMaxWalkDepth) {
      return lose(at,
                  "more than " + std::to_string(kMaxWalkDepth) +
                      " tree levels are above this page, so the page references must form a cycle");
    }
    ++pages_;
    // Without `seen_`, a repeated reference shows only when more pages are visited than exist.
    if (seen_ != nullptr ? !seen_->insert({at.root, std::uint64_t{page->overflow()} + 1})
                         : pages_ > view_.page_limit) {
      return lose(at, "this page or one of its overflow pages is referenced twice");
    }
    if (view_.low_memory && !source_ && pages_ % kPagesBetweenDrops == 0)
      view_.map->drop_resident();
    self().visit_page(*page, at);
  }

  /// The page may point into `storage`. For `run`, see PageSource::load().
  Result<PageRef> load(const Subtree& at, std::string& storage, std::uint64_t run = 1) {
    if (source_) return source_->load(at.root, at.checksum, run, storage);
    PageRef page;
    if (!view_.load(at.root, page)) return Unexpected(view_.explain(at.root));
    // kLinks does not verify the leaves inside buckets. Top-level leaves refer to buckets' pages.
    const bool exempt = at.verify == Verify::kNothing ||
                        (at.verify == Verify::kLinks && page.leaf && at.nesting > 0);
    if (exempt || page.matches(at.checksum)) return page;
    return Unexpected(view_.explain(at.root));
  }

  void visit_page(const PageRef& page, const Subtree& at) {
    page.leaf ? self().visit_leaf(page, at) : self().visit_branch(page, at);
  }

  /// Visits the children from index `first` on. Child i covers the keys from its own key up to that
  /// of child i + 1. The first and the last child inherit the outer bounds of the branch.
  void visit_branch(const PageRef& page, const Subtree& at, std::uint32_t first = 0) {
    Subtree below = at;
    ++below.depth;
    KeyBounds& keys = below.bounds;
    if (first > 0 && !page.key(first, keys.low)) return bad_element(page, first, at);
    for (std::uint32_t i = first; i < page.count && !stopped_; ++i, keys.low = keys.high) {
      const bool last = i + 1 == page.count;
      keys = {keys.low, at.bounds.high, i > 0 || at.bounds.has_low, !last || at.bounds.has_high};
      if (!last && !page.key(i + 1, keys.high)) return bad_element(page, i + 1, at);
      below.root = page.child(i);
      if (at.checksum) below.checksum = page.checksum(i);
      self().visit_child(page, i, below);
    }
  }
  void visit_child(const PageRef&, std::uint32_t, const Subtree& at) { self().visit_subtree(at); }

  void visit_leaf(const PageRef& page, const Subtree& at, std::uint32_t first = 0) {
    for (std::uint32_t i = first; i < page.count && !stopped_; ++i) {
      KeyValue pair;
      if (!page.pair(i, pair)) return bad_element(page, i, at);
      self().visit_pair(page, i, pair, at);
    }
  }
  void visit_pair(const PageRef&, std::uint32_t, const KeyValue& pair, const Subtree& at) {
    if (pair.is_bucket) self().visit_bucket(pair, at);
  }

  /// `element` is a pair of the leaf `at`.
  void visit_bucket(const KeyValue& element, const Subtree& at) {
    const ByteView value = element.value;
    const auto reject = [&](const std::string& why) {
      malformed(value.data(), at, "bucket " + truss::quoted(element.key.substr(0, 64)) + why);
    };
    if (value.size() < kBucketHeaderBytes) {
      return reject(" has a value of " + std::to_string(value.size()) +
                    " bytes, too short for its header");
    }
    if (at.nesting >= kMaxNesting)
      return malformed(value.data(), at,
                       "buckets nested deeper than " + std::to_string(kMaxNesting));
    Subtree inside{at.root, {}, at.depth + 1, at.nesting + 1, at.checksum, at.verify};
    if (PageRef page; is_inline(element)) {
      if (!View::load_inline(value, page)) return reject(" has a corrupt inline page");
      return self().visit_contents(element, &page, inside);
    }
    inside.root = load_le<std::uint64_t>(value.data());
    if (at.checksum) inside.checksum = root_checksum_of(value);
    self().visit_contents(element, nullptr, inside);
  }
  /// `inlined` is the leaf of a bucket that has no page of its own.
  void visit_contents(const KeyValue&, const PageRef* inlined, const Subtree& at) {
    inlined != nullptr ? self().visit_leaf(*inlined, at) : self().visit_subtree(at);
  }

  /// Is called if the root page of `at` cannot be loaded, is too deep or is referenced twice.
  void on_lost_page(const Subtree& at, const Error& error) { self().on_fault(at, error); }
  /// Is called for a lost page or a malformed element. By default, it ends the walk.
  void on_fault(const Subtree&, const Error& error) { require(Unexpected(error)); }

 protected:
  static bool is_inline(const KeyValue& bucket) {
    return bucket.value.size() >= kBucketHeaderBytes &&
           load_le<std::uint64_t>(bucket.value.data()) == 0;
  }
  void stop() { stopped_ = true; }
  /// Ends the walk if `step` has failed. Returns whether the walk continues.
  bool require(const Result<>& step) {
    if (!step && !std::exchange(stopped_, true)) status_ = step;
    return !stopped_;
  }
  void bad_element(const PageRef& page, std::uint32_t i, const Subtree& at) {
    if (!source_) return self().on_fault(at, view_.explain_element(page, i));
    malformed(nullptr, at, "element " + std::to_string(i) + " is malformed");
  }

  const View& view_;
  PageSet* const seen_;

 private:
  /// The kernel maps up to 64 KiB around each page, so this keeps at most 32 MiB resident.
  static constexpr std::uint64_t kPagesBetweenDrops = 512;

  Visitor& self() { return static_cast<Visitor&>(*this); }
  void lose(const Subtree& at, const std::string& why) {
    self().on_lost_page(at, view_.corrupt_page(at.root, why));
  }
  void malformed(const char* where, const Subtree& at, const std::string& why) {
    self().on_fault(at, source_ ? view_.corrupt_page(at.root, why) : view_.corrupt(where, why));
  }

  std::optional<PageSource> source_;
  std::uint64_t pages_ = 0;
  bool stopped_ = false;
  Result<> status_;
};

}  // namespace truss::bolt
