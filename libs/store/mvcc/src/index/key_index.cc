#include "index/key_index.h"

#include <algorithm>

#include "truss/common/check.h"

namespace truss::mvcc {

void KeyIndex::expect(std::span<const ByteView> keys) {
  expected_.resize(keys.size());
  tree_.find_all(keys, expected_);
  std::erase(expected_, nullptr);
  std::ranges::reverse(expected_);
}

KeyEntry* KeyIndex::take_expected(ByteView key) {
  if (expected_.empty() || expected_.back()->key() != key) return nullptr;
  KeyEntry* entry = expected_.back();
  expected_.pop_back();
  return entry;
}

KeyEntry* KeyIndex::find_to_write(ByteView key) {
  KeyEntry* entry = take_expected(key);
  return entry != nullptr ? entry : tree_.lower_bound(key).at(key);
}

KeyIndex::Put KeyIndex::put(ByteView key, Revision revision) {
  if (KeyEntry* known = take_expected(key); known != nullptr && known->live())
    return put(*known, revision);
  KeyTree::Place place = tree_.lower_bound(key);
  KeyEntry* entry = place.at(key);
  if (entry != nullptr && entry->live()) return put(*entry, revision);
  if (entry != nullptr) {
    entry->put(revision);
    tree_.set_live(place, true);
  } else {
    KeyEntry::Ptr made = KeyEntry::make(key);
    entry = made.get();
    entry->put(revision);
    tree_.insert(place, std::move(made));
  }
  log_.add(revision.main, *entry, true);
  return {entry->created(), entry->version()};
}

KeyIndex::Put KeyIndex::put(KeyEntry& live, Revision revision) {
  const Revision previous = live.last();
  live.put(revision);
  return {live.created(), live.version(), previous};
}

Revision KeyIndex::tombstone(ByteView key, Revision revision) {
  const KeyTree::Place place = tree_.lower_bound(key);
  KeyEntry* entry = place.at(key);
  TRUSS_CHECK(entry != nullptr && entry->live());
  const Revision previous = entry->last();
  entry->tombstone(revision);
  tree_.set_live(place, false);
  log_.add(revision.main, *entry, false);
  return previous;
}

std::optional<std::int64_t> KeyIndex::count(const KeyRange& range, std::int64_t at) const {
  const KeyTree::Place first = tree_.lower_bound(range.key);
  const KeyTree::Place last = end_of(range, first);
  const auto now = static_cast<std::int64_t>(tree_.live_before(last) - tree_.live_before(first));
  const auto events = log_.since(at);
  if (!events || static_cast<std::int64_t>(*events) > now) return std::nullopt;
  return now - log_.growth(range, *events);
}

std::optional<std::string> KeyIndex::compact(std::int64_t at, ByteView from, std::size_t limit) {
  log_.forget(at);
  expected_.clear();
  return tree_.sweep(from, limit, [&](KeyEntry& entry) {
    entry.compact(at);
    return !entry.empty();
  });
}

}  // namespace truss::mvcc
