#include "cursor_impl.h"
#include "tx_impl.h"

namespace truss::bolt {
namespace {

Unexpected moved_cursor() {
  return fail(Code::kFailedPrecondition, "bolt: the cursor has been moved to another variable");
}

}  // namespace

Result<> Cursor::Impl::usable() const {
  if (bucket.tx.check_open() && !bucket.removed) return {};
  return fail(Code::kFailedPrecondition, "bolt " + *bucket.tx.view.path +
                                             ": the cursor is no longer valid, because its "
                                             "transaction has ended or its bucket was deleted");
}

Result<> Cursor::Impl::placed() const {
  if (where_ != Where::kLost) return usable();
  return fail(Code::kFailedPrecondition,
              "bolt " + *bucket.tx.view.path +
                  ": the cursor has no position after an earlier error; seek again");
}

/// After an error the way down is half done: only a jump helps.
Error Cursor::Impl::lost(Error error) {
  where_ = Where::kLost;
  return error;
}

/// A cursor that removes records must not rely on unverified keys to find its place again.
LargeRecords Cursor::Impl::large_records() const {
  return bucket.tx.writable() ? LargeRecords::kWithPage : LargeRecords::kOnUse;
}

Error Cursor::Impl::corrupt_leaf() { return lost(bucket.tx.corrupt_page(top().at.page.id())); }

Result<> Cursor::Impl::start() {
  TRUSS_TRY(usable());
  leaves_ = 0;
  version_ = bucket.version;
  frames_.resize(1);
  frames_[0].index = 0;
  if (!bucket.top(frames_[0].at, large_records())) return Unexpected(lost(bucket.top_error()));
  return {};
}

Result<> Cursor::Impl::push_child() {
  if (frames_.size() == kMaxDepth) return Unexpected(lost(bucket.too_deep()));
  const View& view = bucket.tx.view;
  const Frame& above = top();
  Frame below{{}, 0};
  if (!above.at.child(view, above.index, below.at, large_records())) {
    return Unexpected(lost(bucket.tx.corrupt_page(above.at.child_page(above.index))));
  }
  frames_.push_back(below);
  return {};
}

Result<> Cursor::Impl::to_first_leaf() {
  while (!top().at.leaf()) TRUSS_TRY(push_child());
  return {};
}

Result<> Cursor::Impl::to_last_leaf() {
  while (true) {
    top().index = top().at.count() > 0 ? top().at.count() - 1 : 0;
    if (top().at.leaf()) return {};
    TRUSS_TRY(push_child());
  }
}

Result<> Cursor::Impl::to_leaf_of(ByteView target, bool& exact) {
  while (!top().at.leaf()) {
    if (!top().at.child_index(target, top().index)) {
      return Unexpected(lost(bucket.element_error(top().at, top().index)));
    }
    TRUSS_TRY(push_child());
  }
  if (!top().at.lower_bound(target, top().index, exact))
    return Unexpected(lost(bucket.element_error(top().at, top().index)));
  if (!top().at.confirms_previous(top().index, exact)) return Unexpected(corrupt_leaf());
  return {};
}

Result<> Cursor::Impl::count_leaf(bool forward) {
  if (std::exchange(forward_, forward) != forward) leaves_ = 0;
  if (top().at.node || ++leaves_ <= bucket.tx.meta.high_water) return {};
  return Unexpected(lost(bucket.too_many_leaves()));
}

/// A scan waits for memory at each leaf. This prefetches the parts of later leaves that it will
/// read, assuming that they are laid out like the current one. It reads none of their bytes.
void Cursor::Impl::prefetch_leaves() {
  constexpr std::uint32_t kLeavesAhead = 2;
  const View& view = bucket.tx.view;
  const Frame& above = frames_[frames_.size() - 2];
  if (above.at.node || above.index + kLeavesAhead >= above.at.count()) return;
  const std::uint64_t id = above.at.page.child(above.index + kLeavesAhead);
  if (id >= view.page_limit) return;
  const PageRef& leaf = frames_.back().at.page;
  const char* later = view.base + id * view.page_size;
  prefetch_bytes(later, leaf.element_at(leaf.count));
  prefetch_line(later + leaf.bytes - 1);
  ahead_ = static_cast<std::uintptr_t>(later - leaf.data);
}

/// Goes to the first element of the next leaf. False, at the old place, if there is none.
Result<bool> Cursor::Impl::next_leaf() {
  for (std::size_t level = frames_.size() - 1; level > 0; --level) {
    auto& [at, index] = frames_[level - 1];
    const std::uint32_t next = at.node ? at.node->skip_empty_forward(index + 1) : index + 1;
    if (next >= at.count()) continue;
    TRUSS_TRY(count_leaf(true));
    index = next;
    while (frames_.size() > level) frames_.pop_back();
    TRUSS_TRY(to_first_leaf());
    prefetch_leaves();
    return true;
  }
  return false;
}

Result<bool> Cursor::Impl::previous_leaf() {
  for (std::size_t level = frames_.size() - 1; level > 0; --level) {
    auto& [at, index] = frames_[level - 1];
    const std::uint32_t end = at.node ? at.node->skip_empty_backward(index) : index;
    if (end == 0) continue;
    TRUSS_TRY(count_leaf(false));
    index = end - 1;
    frames_.resize(level);
    TRUSS_TRY(push_child());
    TRUSS_TRY(to_last_leaf());
    return true;
  }
  return false;
}

Cursor::Impl::Pair Cursor::Impl::off(Where where) {
  where_ = where;
  return std::nullopt;
}

inline Cursor::Impl::Pair Cursor::Impl::current() {
  KeyValue kv;
  const Frame& leaf = top();
  if (!leaf.at.pair(leaf.index, kv)) [[unlikely]]
    return bad_element();
  if (!leaf.at.confirms(leaf.index)) [[unlikely]]
    return Unexpected(corrupt_leaf());
  where_ = Where::kAt;
  key_ = kv.key;
  prefetch_line(
      reinterpret_cast<const char*>(reinterpret_cast<std::uintptr_t>(kv.value.data()) + ahead_));
  return Pair(std::in_place, KeyValue{kv.key, kv.is_bucket ? ByteView() : kv.value, kv.is_bucket});
}

Cursor::Impl::Pair Cursor::Impl::bad_element() {
  return Unexpected(lost(bucket.element_error(top().at, top().index)));
}

/// The element at the current place or, past the end of a leaf, the next one.
Cursor::Impl::Pair Cursor::Impl::settle_forward() {
  while (top().index >= top().at.count()) {
    TRUSS_ASSIGN(const bool moved, next_leaf());
    if (!moved) return off(Where::kAfter);
  }
  return current();
}

Cursor::Impl::Pair Cursor::Impl::settle_backward() {
  while (top().at.count() == 0) {
    TRUSS_ASSIGN(const bool moved, previous_leaf());
    if (!moved) return off(Where::kBefore);
  }
  return current();
}

Cursor::Impl::Pair Cursor::Impl::first() {
  TRUSS_TRY(start());
  TRUSS_TRY(to_first_leaf());
  return settle_forward();
}

Cursor::Impl::Pair Cursor::Impl::last() {
  TRUSS_TRY(start());
  TRUSS_TRY(to_last_leaf());
  return settle_backward();
}

Cursor::Impl::Pair Cursor::Impl::seek(ByteView target) {
  TRUSS_TRY(start());
  bool exact = false;
  TRUSS_TRY(to_leaf_of(target, exact));
  return settle_forward();
}

/// Seeks the current key again if the bucket has changed since.
Result<> Cursor::Impl::find_again() {
  if (version_ == bucket.version) return {};
  TRUSS_TRY(start());
  bool exact = false;
  TRUSS_TRY(to_leaf_of(key_, exact));
  where_ = exact ? Where::kAt : Where::kGap;
  return {};
}

Cursor::Impl::Pair Cursor::Impl::next() {
  if (where_ == Where::kAt && version_ == bucket.version && !bucket.tx.done) [[likely]] {
    if (++top().index < top().at.count()) return current();
    return settle_forward();
  }
  return next_slowly();
}

Cursor::Impl::Pair Cursor::Impl::next_slowly() {
  TRUSS_TRY(placed());
  if (where_ == Where::kBefore) return first();
  if (where_ == Where::kAfter) return std::nullopt;
  TRUSS_TRY(find_again());
  if (where_ == Where::kAt) ++top().index;
  return settle_forward();
}

Cursor::Impl::Pair Cursor::Impl::prev() {
  TRUSS_TRY(placed());
  if (where_ == Where::kAfter) return last();
  if (where_ == Where::kBefore) return std::nullopt;
  TRUSS_TRY(find_again());
  if (top().index > 0) {
    --top().index;
    return current();
  }
  TRUSS_ASSIGN(const bool moved, previous_leaf());
  if (!moved) return off(Where::kBefore);
  return settle_backward();
}

/// Takes the way to the leaf into memory, where it can be changed.
Result<> Cursor::Impl::hold_way() {
  if (top().at.node) return {};
  TRUSS_ASSIGN(frames_[0].at.node, bucket.root_in_memory());
  for (std::size_t level = 1; level < frames_.size(); ++level) {
    const Frame& above = frames_[level - 1];
    TRUSS_ASSIGN(frames_[level].at.node, bucket.child_in_memory(*above.at.node, above.index));
  }
  return {};
}

Result<> Cursor::Impl::remove() {
  TRUSS_TRY(bucket.writable());
  if (where_ != Where::kAt && where_ != Where::kGap) {
    return fail(Code::kFailedPrecondition,
                "bolt " + *bucket.tx.view.path + ": the cursor is not positioned on a key");
  }
  TRUSS_TRY(find_again());
  if (where_ == Where::kGap) return {};
  TRUSS_TRY(hold_way());
  TRUSS_TRY(bucket.remove_pair(*top().at.node, top().index));
  where_ = Where::kGap;
  version_ = bucket.version;
  return {};
}

Cursor::Cursor(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Cursor::Cursor(Cursor&&) noexcept = default;
Cursor& Cursor::operator=(Cursor&&) noexcept = default;
Cursor::~Cursor() = default;

Result<std::optional<KeyValue>> Cursor::first() {
  if (!impl_) return moved_cursor();
  return impl_->first();
}
Result<std::optional<KeyValue>> Cursor::last() {
  if (!impl_) return moved_cursor();
  return impl_->last();
}
Result<std::optional<KeyValue>> Cursor::next() {
  if (!impl_) return moved_cursor();
  return impl_->next();
}
Result<std::optional<KeyValue>> Cursor::prev() {
  if (!impl_) return moved_cursor();
  return impl_->prev();
}
Result<std::optional<KeyValue>> Cursor::seek(ByteView key) {
  if (!impl_) return moved_cursor();
  return impl_->seek(key);
}
Result<> Cursor::remove() {
  if (!impl_) return moved_cursor();
  return impl_->remove();
}

Cursor Bucket::cursor() const { return Cursor(std::make_unique<Cursor::Impl>(impl_)); }

}  // namespace truss::bolt
