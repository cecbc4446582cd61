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
    return status().map([this] { reader_.finish(); });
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

/// The first level of at least `wanted` pages, or the last that has no leaf in it.
Result<std::vector<Subtree>> cut_leaves(const Bucket::Impl& bucket, std::size_t wanted) {
  struct Children : BucketWalk<Children> {
    using BucketWalk::BucketWalk;
    void visit_child(const PageRef&, std::uint32_t, const Subtree& at) { below.push_back(at); }
    void visit_leaf(const PageRef&, const Subtree&) { stop(); }
    std::vector<Subtree> below;
  } walk(bucket);
  std::vector level{walk.root()};
  while (level.size() < wanted && !walk.stopped()) {
    for (const Subtree& part : level) walk.visit_subtree(part);
    if (!walk.stopped()) level = std::exchange(walk.below, {});
  }
  return walk.status().map([&] { return std::move(level); });
}

Error not_reading(const Bucket::Impl& bucket) {
  return {Code::kFailedPrecondition,
          "bolt " + *bucket.tx.view.path + ": leaves can be read only in a read transaction"};
}

}  // namespace

Result<> Bucket::read_leaves(LeafReader& reader) const {
  if (impl_->tx.writable() || impl_->tx.done) return Unexpected(not_reading(*impl_));
  const Tx::Impl::Pin pin(impl_->tx);
  return LeafWalk(*impl_, reader).run();
}

Result<> Bucket::read_leaves(std::span<LeafReader* const> readers) const {
  constexpr std::size_t kPagesEach = 64;
  if (impl_->tx.writable() || impl_->tx.done) return Unexpected(not_reading(*impl_));
  const Tx::Impl::Pin pin(impl_->tx);
  if (readers.empty())
    return fail(Code::kInvalidArgument, "bolt " + *impl_->tx.view.path + ": no reader was given");
  if (impl_->root == 0) {
    TRUSS_TRY(LeafWalk(*impl_, *readers[0]).run());
    readers[0]->finish();
    return {};
  }
  TRUSS_ASSIGN(const auto level, cut_leaves(*impl_, readers.size() * kPagesEach));
  const std::size_t pages = level.size();
  const std::size_t parts = pages < readers.size() * kPagesEach ? 1 : readers.size();
  std::vector<Result<>> outcomes(parts);
  const auto read = [&](std::size_t i) {
    const std::size_t first = pages * i / parts, last = pages * (i + 1) / parts;
    outcomes[i] = LeafWalk(*impl_, *readers[i]).all(std::span(level).subspan(first, last - first));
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
