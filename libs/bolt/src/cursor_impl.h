#pragma once

#include <absl/container/inlined_vector.h>

#include "bucket_impl.h"

namespace truss::bolt {

/// The way from the root to a leaf element. If the bucket has changed since, the next move seeks
/// the current key again, so a cursor survives any change to its bucket. Its own removals it knows.
struct Cursor::Impl {
  explicit Impl(std::shared_ptr<Bucket::Impl> owner) : bucket(*owner), owner_(std::move(owner)) {}

  using Pair = Result<std::optional<KeyValue>>;
  Pair first();
  Pair last();
  Pair next();
  Pair prev();
  Pair seek(ByteView target);
  Result<> remove();

 private:
  struct Frame {
    TreeRef at;
    std::uint32_t index;
  };
  /// kGap: the pair is gone, and its place is that of the next one.
  enum class Where { kBefore, kAt, kGap, kAfter, kLost };

  Result<> usable() const;
  Result<> placed() const;
  Frame& top() { return frames_.back(); }
  LargeRecords large_records() const;
  [[gnu::cold]] Error corrupt_leaf();
  Result<> start();
  Result<> push_child();
  Result<> to_first_leaf();
  Result<> to_last_leaf();
  Result<> to_leaf_of(ByteView target, bool& exact);
  Result<> find_again();
  Result<> hold_way();
  Result<> count_leaf(bool forward);
  void prefetch_leaves();
  Pair next_slowly();
  Result<bool> next_leaf();
  Result<bool> previous_leaf();
  Pair settle_forward();
  Pair settle_backward();
  [[gnu::always_inline]] inline Pair current();
  [[gnu::cold]] Pair bad_element();
  Pair off(Where where);
  Error lost(Error error);

  Bucket::Impl& bucket;
  const std::shared_ptr<Bucket::Impl> owner_;
  absl::InlinedVector<Frame, 6> frames_;
  Where where_ = Where::kBefore;
  ByteView key_;
  std::uint64_t version_ = 0;
  /// Leaf pages of the file passed since the last jump or turn: a sound walk meets none twice, so
  /// more than there are pages means a loop.
  std::uint64_t leaves_ = 0;
  bool forward_ = true;
  std::uintptr_t ahead_ = 0;  ///< the distance from this leaf to the one that is being prefetched
};

}  // namespace truss::bolt
