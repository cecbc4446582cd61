#include "index/key_entry.h"

#include <algorithm>
#include <cstring>
#include <new>

#include "index/dropped_records.h"
#include "truss/common/check.h"

namespace truss::mvcc {

KeyEntry::Ptr KeyEntry::make(ByteView key, bool leased) {
  void* place = ::operator new(sizeof(KeyEntry) + key.size() + (leased ? sizeof(std::int64_t) : 0));
  auto* entry = new (place) KeyEntry(static_cast<std::uint32_t>(key.size()), leased);
  if (!key.empty()) std::memcpy(reinterpret_cast<char*>(entry + 1), key.data(), key.size());
  entry->store_lease(0);
  return Ptr(entry);
}

void KeyEntry::Deleter::operator()(KeyEntry* entry) const {
  entry->~KeyEntry();
  ::operator delete(entry);
}

const KeyEntry::Item* KeyEntry::older_at(std::int64_t at) const {
  const auto after = std::upper_bound(items_.begin(), items_.end(), at,
                                      [](std::int64_t rev, const Item& i) { return rev < i.main; });
  return after == items_.begin() ? nullptr : &*(after - 1);
}

bool KeyEntry::has(Revision revision) const {
  const auto it = std::lower_bound(items_.begin(), items_.end(), revision,
                                   [](const Item& i, Revision r) { return i.revision() < r; });
  return it != items_.end() && it->revision() == revision;
}

std::int64_t KeyEntry::stored_lease() const {
  std::int64_t lease = 0;
  if (stores_lease_) std::memcpy(&lease, key().data() + key_size_, sizeof(lease));
  return lease;
}

void KeyEntry::store_lease(std::int64_t lease) {
  if (!stores_lease_) return;
  std::memcpy(reinterpret_cast<char*>(this + 1) + key_size_, &lease, sizeof(lease));
}

void KeyEntry::append(const Item& item) {
  TRUSS_CHECK(items_.empty() || items_.back().revision() < item.revision());
  items_.push_back(item);
  largest_ = std::max(largest_, item.size);
}

void KeyEntry::append_put(Revision revision, RecordTraits traits) {
  append({revision.main, static_cast<std::uint32_t>(revision.sub), false, traits.lease != 0,
          traits.size});
  store_lease(traits.lease);
}

void KeyEntry::put(Revision revision, RecordTraits traits) {
  if (!live()) {
    created_ = revision.main;
    version_ = 0;
  }
  ++version_;
  append_put(revision, traits);
}

void KeyEntry::tombstone(Revision revision) {
  append({revision.main, static_cast<std::uint32_t>(revision.sub), true, false, {}});
}

void KeyEntry::restore(Revision revision, bool tombstone, std::int64_t created,
                       std::int64_t version, RecordTraits traits) {
  if (tombstone) return this->tombstone(revision);
  append_put(revision, traits);
  created_ = created;
  version_ = version;
}

/// The last put of the history is always its newest. After each call with a put, that put is also
/// the last item, so the search passes each deletion only once.
KeyEntry::Restored KeyEntry::restore_unordered(Revision revision, bool tombstone,
                                               std::int64_t created, std::int64_t version,
                                               RecordTraits traits) {
  if (tombstone) traits = {};
  const bool is_in_order = items_.empty() || last() < revision;
  items_.emplace_back() = {revision.main, static_cast<std::uint32_t>(revision.sub), tombstone,
                           traits.lease != 0, traits.size};
  largest_ = std::max(largest_, traits.size);
  if (tombstone) return {.is_in_order = is_in_order, .is_newest_put = false};
  const auto put = std::find_if(items_.rbegin() + 1, items_.rend(),
                                [](const Item& item) { return !item.tombstone; });
  if (put != items_.rend() && put->revision() > revision) {
    std::swap(*put, items_.back());
    return {.is_in_order = false, .is_newest_put = false};
  }
  created_ = created;
  version_ = version;
  store_lease(traits.lease);
  return {.is_in_order = is_in_order, .is_newest_put = true};
}

void KeyEntry::sort_changes() {
  std::ranges::sort(items_,
                    [](const Item& a, const Item& b) { return a.revision() < b.revision(); });
}

void KeyEntry::compact(std::int64_t at, DroppedRecords* dropped) {
  const Item* newest = newest_at(at);
  if (!newest) return;
  // The newest change up to `at` stays, unless it is a deletion before `at`.
  const bool keep = !newest->tombstone || newest->main == at;
  const auto first_kept = items_.begin() + (newest - items_.data()) + (keep ? 0 : 1);
  if (first_kept != items_.begin()) {
    for (auto item = items_.begin(); dropped != nullptr && item != first_kept; ++item) {
      dropped->add(key(), *item);
    }
    items_.erase(items_.begin(), first_kept);
    largest_ = {};
    for (const Item& item : items_) largest_ = std::max(largest_, item.size);
  }
  if (items_.size() <= 1) items_.shrink_to_fit();
}

}  // namespace truss::mvcc
