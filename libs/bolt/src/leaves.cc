#include "truss/bolt/leaves.h"

#include <algorithm>
#include <span>
#include <utility>
#include <vector>

#include "bucket_walk.h"
#include "truss/common/executor.h"

/// All leaves of a bucket in order, for a reader that knows some of them.
namespace truss::bolt {
namespace {

class LeafWalk : public BucketWalk<LeafWalk> {
 public:
  LeafWalk(const Bucket::Impl& bucket, LeafReader& reader) : BucketWalk(bucket), reader_(reader) {}

  /// All of these pages, known or not.
  Result<> all(std::span<const Subtree> parts) {
    whole_ = true;
    for (const Subtree& part : parts) visit_subtree(part);
    return status();
  }

  void visit_subtree(const Subtree& at) {
    if (!whole_ && at.root >= kFirstDataPage && at.root < view_.page_limit) {
      const Result<bool> known = reader_.known(at.root);
      if (!known) return on_fault(at, known.error());
      if (*known) return;
    }
    BucketWalk::visit_subtree(at);
  }
  void visit_child(const PageRef& parent, std::uint32_t i, const Subtree& at) {
    if (whole_) look_ahead(parent, i);
    visit_subtree(at);
  }
  void visit_pair(const PageRef&, std::uint32_t, const KeyValue& pair, const Subtree&) {
    require(reader_.pair(pair));
  }

 private:
  /// Prefetches the page after child `i`, all of which its verification will read.
  void look_ahead(const PageRef& branch, std::uint32_t i) const {
    if (i + 1 >= branch.count || branch.child(i + 1) >= view_.page_limit) return;
    const char* next = view_.base + branch.child(i + 1) * view_.page_size;
    prefetch_bytes(next, view_.page_size);
  }

  LeafReader& reader_;
  bool whole_ = false;
};

/// Returns the children of a page. A leaf has none.
Result<std::vector<Subtree>> children_of(const Bucket::Impl& bucket, const Subtree& page) {
  struct Children : BucketWalk<Children> {
    using BucketWalk::BucketWalk;
    void visit_child(const PageRef&, std::uint32_t, const Subtree& at) { below.push_back(at); }
    void visit_leaf(const PageRef&, const Subtree&) {}
    std::vector<Subtree> below;
  } walk(bucket);
  walk.visit_subtree(page);
  return walk.status().transform([&] { return std::move(walk.below); });
}

/// A branch page whose children have the positions [first, last) in their level of the tree.
struct LevelParent {
  Subtree page;
  std::size_t first = 0;
  std::size_t last = 0;
};

/// Returns the parents of the first level that has at least `wanted` pages, or nothing if there is
/// no such level. A list of the level itself could be a hundred times longer than `wanted`.
Result<std::vector<LevelParent>> find_wide_level(const Bucket::Impl& bucket, const Subtree& root,
                                                 std::size_t wanted) {
  for (std::vector level{root};;) {
    std::vector<LevelParent> parents;
    std::size_t width = 0;
    for (const Subtree& page : std::exchange(level, {})) {
      TRUSS_ASSIGN(const auto children, children_of(bucket, page));
      if (children.empty()) return std::vector<LevelParent>();
      parents.push_back({page, width, width + children.size()});
      width += children.size();
      if (width < wanted) level.insert(level.end(), children.begin(), children.end());
    }
    if (width >= wanted) return parents;
  }
}

/// Reads the subtrees at the positions [first, last) of the level below `parents`.
Result<> read_level_part(const Bucket::Impl& bucket, std::span<const LevelParent> parents,
                         std::size_t first, std::size_t last, LeafReader& reader) {
  LeafWalk walk(bucket, reader);
  for (const LevelParent& parent : parents) {
    const std::size_t from = std::max(first, parent.first), to = std::min(last, parent.last);
    if (from >= to) continue;
    TRUSS_ASSIGN(const auto children, children_of(bucket, parent.page));
    TRUSS_TRY(walk.all(std::span(children).subspan(from - parent.first, to - from)));
  }
  reader.finish();
  return {};
}

Error not_reading(const Bucket::Impl& bucket) {
  return {Code::kFailedPrecondition,
          "bolt " + *bucket.tx.view.path + ": leaves can be read only in a read transaction"};
}

}  // namespace

Result<> read_leaves(const Bucket& bucket, LeafReader& reader) {
  const Bucket::Impl& tree = Bucket::Impl::of(bucket);
  if (tree.tx.writable() || tree.tx.done) return Unexpected(not_reading(tree));
  const Tx::Impl::Pin pin(tree.tx);
  return LeafWalk(tree, reader).run();
}

Result<> read_leaves(const Bucket& bucket, std::span<LeafReader* const> readers) {
  const Bucket::Impl& tree = Bucket::Impl::of(bucket);
  constexpr std::size_t kPagesEach = 64;
  if (tree.tx.writable() || tree.tx.done) return Unexpected(not_reading(tree));
  const Tx::Impl::Pin pin(tree.tx);
  if (readers.empty())
    return fail(Code::kInvalidArgument, "bolt " + *tree.tx.view.path + ": no reader was given");
  if (tree.root == 0) {
    TRUSS_TRY(LeafWalk(tree, *readers[0]).run());
    readers[0]->finish();
    return {};
  }
  LeafWalk alone(tree, *readers[0]);
  const Subtree root = alone.root();
  const std::size_t parts = readers.size();
  TRUSS_ASSIGN(const auto parents, find_wide_level(tree, root, parts * kPagesEach));
  if (parents.empty()) return alone.all({&root, 1}).transform([&] { readers[0]->finish(); });
  const std::size_t pages = parents.back().last;
  std::vector<Result<>> outcomes(parts);
  const auto read = [&](std::size_t i) {
    const std::size_t first = pages * i / parts, last = pages * (i + 1) / parts;
    outcomes[i] = read_level_part(tree, parents, first, last, *readers[i]);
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
