#include "index/key_run.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "truss/common/coding.h"

namespace truss::mvcc {
namespace {

constexpr std::size_t kHeadBytes = 8;
constexpr std::ptrdiff_t kFew = 16;   // so few items are compared as they are,
constexpr std::size_t kLong = 1'000;  // and so are keys with more than this in common

bool before(const KeyRun::Item& a, const KeyRun::Item& b) {
  return a.entry->key() < b.entry->key();
}

/// For items of one change each.
bool before_in_time(const KeyRun::Item& a, const KeyRun::Item& b) {
  const int order = a.entry->key().compare(b.entry->key());
  return order != 0 ? order < 0 : a.entry->first() < b.entry->first();
}

/// The key's bytes from `from` on, as a number; 0 for each that it doesn't have.
std::uint64_t head_of(ByteView key, std::size_t from) {
  if (key.size() >= from + kHeadBytes) return load_be64(key.data() + from);
  std::uint64_t head = 0;
  for (std::size_t i = from; i < from + kHeadBytes; ++i) {
    head = head << 8 | (i < key.size() ? static_cast<std::uint8_t>(key[i]) : 0U);
  }
  return head;
}

/// Items come in the order of their keys, and of their revisions for the same key.
void append(std::vector<KeyRun::Item>& items, KeyRun::Item item) {
  if (items.empty() || items.back().entry->key() != item.entry->key()) {
    items.push_back(std::move(item));
    return;
  }
  items.back().entry->follow_up(*item.entry);
  items.back().lease = item.lease;
}

/// Goes through the items of a run and gives each block's memory back behind it.
class RunCursor {
 public:
  explicit RunCursor(KeyRun::Blocks blocks) : blocks_(std::move(blocks)) {}
  bool done() const { return block_ == blocks_.size(); }
  KeyRun::Item& operator*() { return blocks_[block_][at_]; }
  void next() {
    std::vector<KeyRun::Item>& items = blocks_[block_];
    if (++at_ < items.size()) {
      // Entries lie all over the heap.
      if (at_ + kAhead < items.size()) prefetch_entry(items[at_ + kAhead].entry.get());
      return;
    }
    std::vector<KeyRun::Item>().swap(items);
    ++block_;
    at_ = 0;
  }

 private:
  static constexpr std::size_t kAhead = 8;
  KeyRun::Blocks blocks_;
  std::size_t block_ = 0;
  std::size_t at_ = 0;
};

}  // namespace

KeyRun::KeyRun(std::vector<Item> items) {
  if (items.empty()) return;
  const auto follows = [](const Item& a, const Item& b) { return !before(a, b); };
  if (std::adjacent_find(items.begin(), items.end(), follows) != items.end()) {
    sort(items, 0);
    std::vector<Item> sorted;
    sorted.reserve(items.size());
    for (Item& item : items) append(sorted, std::move(item));
    items = std::move(sorted);
  }
  size_ = items.size();
  blocks_.push_back(std::move(items));
}

/// Sorts items whose keys have their first `from` bytes in common, eight bytes at a time, so that
/// most comparisons touch no key.
void KeyRun::sort(std::span<Item> items, std::size_t from) {
  const auto by_head = [](const Item& a, const Item& b) { return a.head < b.head; };
  for (Item& item : items) item.head = head_of(item.entry->key(), from);
  if (!std::is_sorted(items.begin(), items.end(), by_head)) {
    std::sort(items.begin(), items.end(), by_head);
  }
  for (auto first = items.begin(); first != items.end();) {
    const auto last = std::find_if(first, items.end(),
                                   [&](const Item& item) { return item.head != first->head; });
    const bool ended = (first->head & 0xff) == 0;  // some, or there are zeros in them
    if (ended || last - first < kFew || from > kLong) {
      std::sort(first, last, before_in_time);
    } else {
      sort({first, last}, from + kHeadBytes);
    }
    first = last;
  }
}

KeyRun KeyRun::merge(KeyRun older, KeyRun newer) {
  if (older.size_ == 0) return newer;
  if (newer.size_ == 0) return older;
  if (before(older.blocks_.back().back(), newer.blocks_.front().front())) {
    older.size_ += newer.size_;
    std::move(newer.blocks_.begin(), newer.blocks_.end(), std::back_inserter(older.blocks_));
    return older;
  }
  std::vector<Item> out;
  out.reserve(older.size_ + newer.size_);
  RunCursor a(std::move(older.blocks_)), b(std::move(newer.blocks_));
  while (!a.done() || !b.done()) {
    RunCursor& next = a.done() || (!b.done() && before(*b, *a)) ? b : a;
    append(out, std::move(*next));
    next.next();
  }
  KeyRun merged;
  merged.size_ = out.size();
  merged.blocks_.push_back(std::move(out));
  return merged;
}

void KeyRuns::add(KeyRun run) {
  runs_.push_back(std::move(run));
  while (runs_.size() > 1 && runs_[runs_.size() - 2].size() <= 2 * runs_.back().size())
    merge_last();
}

void KeyRuns::add(KeyRuns runs) {
  for (KeyRun& run : runs.runs_) add(std::move(run));
}

KeyRun KeyRuns::take() {
  while (runs_.size() > 1) merge_last();
  return runs_.empty() ? KeyRun() : std::move(runs_.back());
}

void KeyRuns::merge_last() {
  KeyRun newer = std::move(runs_.back());
  runs_.pop_back();
  runs_.back() = KeyRun::merge(std::move(runs_.back()), std::move(newer));
}

}  // namespace truss::mvcc
