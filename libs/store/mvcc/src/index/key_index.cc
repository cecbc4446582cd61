#include "index/key_index.h"

#include <algorithm>

#include "truss/common/check.h"

/// A rank is the position of an entry in key order. The tree keeps a KeySummary for each subtree,
/// so ranges can be counted and measured without visiting their keys. `log_` lists the recent
/// creations and deletions of keys, which corrects those counts for earlier revisions.
namespace truss::mvcc {

/// Looks up in advance the keys that will be written next. take_expected() returns them in order.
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

KeyIndex::Put KeyIndex::put(ByteView key, Revision revision, RecordTraits traits) {
  if (KeyEntry* known = take_expected(key); known != nullptr && known->live())
    return put(*known, revision, traits);
  KeyTree::Place place = tree_.lower_bound(key);
  KeyEntry* entry = place.at(key);
  if (entry != nullptr && entry->live()) return put(*entry, revision, traits);
  if (entry != nullptr) {
    tree_.modify(place, [&](KeyEntry& deleted) { deleted.put(revision, traits); });
  } else {
    KeyEntry::Ptr made = KeyEntry::make(key, traits.lease != 0);
    entry = made.get();
    entry->put(revision, traits);
    tree_.insert(place, std::move(made));
  }
  log_.add(revision, *entry, true);
  note_lease(*entry, traits.lease);
  return {entry, entry->created(), entry->version()};
}

KeyIndex::Put KeyIndex::put(KeyEntry& live, Revision revision, RecordTraits traits) {
  const Revision previous = live.last();
  const std::int64_t previous_lease = lease_of(live);
  forget_lease(live);
  const auto append = [&](KeyEntry& entry) { entry.put(revision, traits); };
  // Most updates change no summary, so they need no search for the entry's place.
  if (traits.size <= live.largest()) {
    append(live);
  } else {
    tree_.modify(tree_.lower_bound(live.key()), append);
  }
  note_lease(live, traits.lease);
  return {&live, live.created(), live.version(), previous, previous_lease};
}

/// An entry has space for a lease only if it was created with one. `other_leases_` holds the rest.
std::int64_t KeyIndex::lease_of(const KeyEntry& live) const {
  if (const auto lease = live.lease_of(live.newest())) return *lease;
  const auto found = other_leases_.find(&live);
  return found != other_leases_.end() ? found->second : 0;
}

void KeyIndex::note_lease(const KeyEntry& live, std::int64_t lease) {
  if (!live.lease_of(live.newest())) other_leases_[&live] = lease;
}

void KeyIndex::forget_lease(const KeyEntry& live) {
  if (!live.lease_of(live.newest())) other_leases_.erase(&live);
}

void KeyIndex::tombstone(std::span<KeyEntry* const> live, Revision first) {
  if (live.empty()) return;
  KeyTree::Place place = tree_.lower_bound(live.front()->key());
  for (const KeyEntry* entry : live) {
    TRUSS_CHECK(entry->live());
    forget_lease(*entry);
    tree_.advance(place, *entry);
    tree_.modify(place, [&](KeyEntry& found) { found.tombstone(first); });
    log_.add(first, *entry, false);
    ++first.sub;
  }
}

/// Returns the ranks of the part of the range that the scan has not returned yet.
KeyTree::Ranks KeyIndex::ranks_of(const IndexScan& scan) const {
  const bool new_start = scan.resume && !scan.descending;
  const KeyTree::Place first = tree_.lower_bound(new_start ? *scan.resume : scan.range.key);
  if (!scan.resume || new_start) return {tree_.rank(first), tree_.rank(end_of(scan.range, first))};
  const KeyTree::Place last = tree_.lower_bound(*scan.resume);
  return {tree_.rank(first), tree_.rank(last) + (last.at(*scan.resume) != nullptr ? 1 : 0)};
}

void KeyIndex::next(IndexScan& scan, std::size_t most, KeyTree::Entries& out) const {
  out.erase(out.begin(), out.end());  // clear() would release the memory.
  scan.done = true;
  if (scan.range.single()) {
    if (KeyEntry* entry = tree_.lower_bound(scan.range.key).at(scan.range.key))
      out.push_back(entry);
    return;
  }
  // In the middle of a transaction, the summaries say nothing about the keys that it changes.
  const std::int64_t at = scan.at.main - (scan.at == end_of_revision(scan.at.main) ? 0 : 1);
  // Select one entry more than requested. Its key is where the scan resumes.
  scan.counted += static_cast<std::int64_t>(
      tree_.select({ranks_of(scan), at, most + 1, scan.descending, scan.count}, out));
  if (out.size() <= most) return;
  scan.done = false;
  scan.resume = out.back()->key();
  out.pop_back();
}

/// Returns upper bounds for a read of the first `most` keys of `range` at the revision `at`.
RangeExtent KeyIndex::measure(const KeyRange& range, std::int64_t at, std::size_t most,
                              bool descending) const {
  if (range.single()) {
    const KeyEntry* entry = find(range.key);
    const KeyEntry::Item* item = entry != nullptr ? entry->live_at(at) : nullptr;
    if (item == nullptr) return {.scanned = 1};
    return {1, 0, 1, item->size.bytes(), item->size.bytes(), range.key.size()};
  }
  const KeyTree::Place first = tree_.lower_bound(range.key);
  const KeyTree::Place last = end_of(range, first);
  KeyTree::Ranks ranks{tree_.rank(first), tree_.rank(last)};
  const std::size_t live_first = tree_.live_before(first);
  const std::size_t live = tree_.live_before(last) - live_first;
  const bool has_same_keys =
      tree_.summary().same_keys_since <= at || tree_.summarize(ranks).same_keys_since <= at;
  // Each key that was created after `at` can move the end of the result by one live key.
  const std::size_t changes =
      has_same_keys
          ? 0
          : log_.since(end_of_revision(at)).transform(std::ranges::size).value_or(SIZE_MAX);
  // count() reads the log if that is no longer than the range. Otherwise the range is scanned.
  const std::size_t counting = changes <= live ? changes : ranks.last - ranks.first;
  // If the limit ends the read early, narrow `ranks` to the part that the read can reach.
  if (most < live && changes < live - most) {
    if (descending) {
      ranks.first = tree_.rank_of_live(live_first + live - most - changes);
    } else {
      ranks.last = tree_.rank_of_live(live_first + most + changes);
    }
  }
  const KeySummary found = tree_.summarize(ranks);
  const std::uint64_t scanned = has_same_keys ? found.live : found.entries;
  const std::uint64_t keys = std::min<std::uint64_t>(scanned, most);
  const std::uint64_t largest = found.largest.bytes();
  return {.scanned = scanned,
          .counting = counting,
          .keys = keys,
          .bytes = std::min(has_same_keys ? found.live_bytes : found.bytes, keys * largest),
          .largest_record = largest,
          .longest_key = found.longest_key};
}

std::size_t KeyIndex::entries_in(const KeyRange& range) const {
  const KeyTree::Place first = tree_.lower_bound(range.key);
  return tree_.rank(end_of(range, first)) - tree_.rank(first);
}

std::optional<std::int64_t> KeyIndex::count(const KeyRange& range, Revision at) const {
  const KeyTree::Place first = tree_.lower_bound(range.key);
  const KeyTree::Place last = end_of(range, first);
  auto live = static_cast<std::int64_t>(tree_.live_before(last) - tree_.live_before(first));
  const auto events = log_.since(at);
  // Scanning the range is cheaper than reading a longer log.
  if (!events || std::ssize(*events) > live) return std::nullopt;
  for (const GenerationLog::Event& event : *events) {
    if (range.contains(event.entry->key())) live -= event.born ? 1 : -1;
  }
  return live;
}

std::optional<std::string> KeyIndex::compact(std::int64_t at, ByteView from, std::size_t limit,
                                             DroppedRecords* dropped) {
  log_.forget(at);
  expected_.clear();
  return tree_.sweep(from, limit, [&](KeyEntry& entry) {
    entry.compact(at, dropped);
    return !entry.empty();
  });
}

}  // namespace truss::mvcc
