#include <span>
#include <utility>
#include <vector>

#include "bucket_impl.h"
#include "truss/common/executor.h"
#include "tx_impl.h"

/// All leaves of a bucket in order, for a reader that knows some of them.
namespace truss::bolt {
namespace {

/// A page and what its parent says about it.
struct PageLink {
  std::uint64_t id = 0;
  PageChecksum checksum;

  PageLink child(const PageRef& page, std::uint32_t i) const {
    return {page.child(i), checksum ? PageChecksum(page.checksum(i)) : std::nullopt};
  }
};

/// A sound walk meets no page twice, so more than there are pages means a loop.
class LeafWalk {
 public:
  LeafWalk(const Bucket::Impl& bucket, LeafReader& reader)
      : bucket_(bucket), view_(bucket.tx.view), reader_(reader) {}

  Result<> child(const PageLink& link, int depth) {
    const std::uint64_t id = link.id;
    if (++pages_ > view_.page_limit) return Unexpected(bucket_.too_many_leaves());
    if (depth == kMaxDepth) return Unexpected(bucket_.too_deep());
    if (!whole_ && id >= kFirstDataPage && id < view_.page_limit) {
      TRUSS_ASSIGN(const bool known, reader_.known(id));
      if (known) return {};
    }
    PageRef page;
    if (!view_.load(id, link.checksum, page)) return Unexpected(bucket_.tx.corrupt_page(id));
    if (page.leaf) return leaf(page);
    for (std::uint32_t i = 0; i < page.count; ++i) {
      if (whole_) look_ahead(page, i);
      TRUSS_TRY(child(link.child(page, i), depth + 1));
    }
    return {};
  }

  Result<> inline_leaf() {
    TreeRef top;
    if (!bucket_.top(top)) return Unexpected(bucket_.top_error());
    return leaf(top.page);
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
  Result<> all(std::span<const PageLink> pages, int depth) {
    whole_ = true;
    for (const PageLink& link : pages) TRUSS_TRY(child(link, depth));
    reader_.finish();
    return {};
  }

 private:
  /// Prefetches the page after child `i`, all of which its verification will read.
  void look_ahead(const PageRef& branch, std::uint32_t i) const {
    constexpr std::uint64_t kCacheLine = 64;
    if (i + 1 >= branch.count || branch.child(i + 1) >= view_.page_limit) return;
    const char* next = view_.base + branch.child(i + 1) * view_.page_size;
    for (std::uint64_t at = 0; at < view_.page_size; at += kCacheLine)
      __builtin_prefetch(next + at);
  }

  const Bucket::Impl& bucket_;
  const View& view_;
  LeafReader& reader_;
  std::uint64_t pages_ = 0;
  bool whole_ = false;
};

/// The pages of one level of a tree, in order.
struct LeafParts {
  std::vector<PageLink> pages;
  int depth = 0;
};

/// The first level of at least `wanted` pages, or the last that has no leaf in it.
Result<LeafParts> cut_leaves(const Bucket::Impl& bucket, std::size_t wanted) {
  const View& view = bucket.tx.view;
  LeafParts level{{PageLink{bucket.root, bucket.root_checksum}}, 0};
  while (level.pages.size() < wanted) {
    std::vector<PageLink> below;
    for (const PageLink& link : level.pages) {
      PageRef page;
      if (!view.load(link.id, link.checksum, page))
        return Unexpected(bucket.tx.corrupt_page(link.id));
      if (page.leaf) return level;
      if (below.size() + page.count > view.page_limit) {
        return Unexpected(bucket.too_many_leaves());
      }
      for (std::uint32_t i = 0; i < page.count; ++i) below.push_back(link.child(page, i));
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
  if (impl_->root == 0) return walk.inline_leaf();
  return walk.child({impl_->root, impl_->root_checksum}, 0);
}

Result<> Bucket::read_leaves(std::span<LeafReader* const> readers) const {
  constexpr std::size_t kPagesEach = 64;
  if (impl_->tx.writable() || impl_->tx.done) return Unexpected(not_reading(*impl_));
  if (impl_->root == 0) {
    TRUSS_TRY(LeafWalk(*impl_, *readers[0]).inline_leaf());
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
