#include <span>
#include <utility>
#include <vector>

#include "bucket_impl.h"
#include "truss/common/executor.h"
#include "tx_impl.h"

/// All leaves of a bucket in order, for a reader that knows some of them.
namespace truss::bolt {
namespace {

/// A sound walk meets no page twice, so more than there are pages means a loop.
class LeafWalk {
 public:
  LeafWalk(const Bucket::Impl& bucket, LeafReader& reader)
      : bucket_(bucket), view_(bucket.tx.view), reader_(reader) {}

  Result<> child(std::uint64_t id, int depth) {
    if (++pages_ > view_.page_limit) return Unexpected(bucket_.too_many_leaves());
    if (depth == kMaxDepth) return Unexpected(bucket_.too_deep());
    if (!whole_ && id >= kFirstDataPage && id < view_.page_limit) {
      TRUSS_ASSIGN(const bool known, reader_.known(id));
      if (known) return {};
    }
    PageRef page;
    if (!view_.load(id, page)) return Unexpected(view_.explain(id));
    if (page.leaf) return leaf(page);
    for (std::uint32_t i = 0; i < page.count; ++i) {
      if (whole_) look_ahead(page, i);
      TRUSS_TRY(child(page.child(i), depth + 1));
    }
    return {};
  }

  Result<> leaf(const PageRef& page) {
    for (std::uint32_t i = 0; i < page.count; ++i) {
      KeyValue pair;
      if (!page.pair(i, pair)) return Unexpected(view_.explain_element(page, i));
      TRUSS_TRY(reader_.pair(pair));
    }
    return {};
  }

  /// All of these pages, which lie at the same depth, known or not.
  Result<> all(std::span<const std::uint64_t> pages, int depth) {
    whole_ = true;
    for (const std::uint64_t id : pages) TRUSS_TRY(child(id, depth));
    reader_.finish();
    return {};
  }

 private:
  /// Has the head of the page after next come into the cache, and the pairs of the next.
  void look_ahead(const PageRef& branch, std::uint32_t i) const {
    constexpr std::size_t kHead = 56;  // of a pair: its key, and what a reader decodes first
    if (i + 2 < branch.count) view_.prefetch(branch.child(i + 2));
    PageRef next;
    if (i + 1 >= branch.count || !view_.load(branch.child(i + 1), next) || !next.leaf) return;
    for (std::uint32_t k = 0; k < next.count; ++k) {
      ByteView key;
      if (!next.key(k, key)) return;
      __builtin_prefetch(key.data());
      __builtin_prefetch(key.data() + kHead);
    }
  }

  const Bucket::Impl& bucket_;
  const View& view_;
  LeafReader& reader_;
  std::uint64_t pages_ = 0;
  bool whole_ = false;
};

/// The pages of one level of a tree, in order.
struct LeafParts {
  std::vector<std::uint64_t> pages;
  int depth = 0;
};

/// The first level of at least `wanted` pages, or the last that has no leaf in it.
Result<LeafParts> cut_leaves(const Bucket::Impl& bucket, std::size_t wanted) {
  const View& view = bucket.tx.view;
  LeafParts level{{bucket.root}, 0};
  while (level.pages.size() < wanted) {
    std::vector<std::uint64_t> below;
    for (const std::uint64_t id : level.pages) {
      PageRef page;
      if (!view.load(id, page)) return Unexpected(view.explain(id));
      if (page.leaf) return level;
      if (below.size() + page.count > view.page_limit) {
        return Unexpected(bucket.too_many_leaves());
      }
      for (std::uint32_t i = 0; i < page.count; ++i) below.push_back(page.child(i));
    }
    if (++level.depth == kMaxDepth) return Unexpected(bucket.too_deep());
    level.pages = std::move(below);
  }
  return level;
}

Error not_reading(const Bucket::Impl& bucket) {
  return {Code::kFailedPrecondition,
          "bolt " + *bucket.tx.view.path + ": leaves can be read only in a read transaction"};
}

}  // namespace

Result<> Bucket::read_leaves(LeafReader& reader) const {
  if (impl_->tx.writable() || impl_->tx.done) return Unexpected(not_reading(*impl_));
  LeafWalk walk(*impl_, reader);
  if (impl_->root == 0) return walk.leaf(impl_->inline_page);
  return walk.child(impl_->root, 0);
}

Result<> Bucket::read_leaves(std::span<LeafReader* const> readers) const {
  constexpr std::size_t kPagesEach = 64;
  if (impl_->tx.writable() || impl_->tx.done) return Unexpected(not_reading(*impl_));
  if (impl_->root == 0) {
    TRUSS_TRY(LeafWalk(*impl_, *readers[0]).leaf(impl_->inline_page));
    readers[0]->finish();
    return {};
  }
  TRUSS_ASSIGN(const LeafParts level, cut_leaves(*impl_, readers.size() * kPagesEach));
  const std::size_t pages = level.pages.size();
  const std::size_t parts = pages < readers.size() * kPagesEach ? 1 : readers.size();
  std::vector<Result<>> outcomes(parts);
  const auto read = [&](std::size_t i) {
    const std::size_t first = pages * i / parts, last = pages * (i + 1) / parts;
    outcomes[i] = LeafWalk(*impl_, *readers[i])
                      .all(std::span(level.pages).subspan(first, last - first), level.depth);
  };
  std::vector<Thread> helpers;
  for (std::size_t i = 1; i < parts; ++i)
    helpers.emplace_back("bolt-read", [&read, i] { read(i); });
  read(0);
  for (Thread& helper : helpers) helper.join();
  for (Result<>& outcome : outcomes) TRUSS_TRY(std::move(outcome));
  return {};
}

}  // namespace truss::bolt
