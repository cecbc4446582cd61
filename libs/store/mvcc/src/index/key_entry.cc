#include "index/key_entry.h"

#include <algorithm>
#include <cstring>
#include <new>

#include "truss/common/check.h"

namespace truss::mvcc {

KeyEntry::Ptr KeyEntry::make(ByteView key) {
  void* place = ::operator new(sizeof(KeyEntry) + key.size());
  auto* entry = new (place) KeyEntry(static_cast<std::uint32_t>(key.size()));
  if (!key.empty()) std::memcpy(reinterpret_cast<char*>(entry + 1), key.data(), key.size());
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

void KeyEntry::append(Revision revision, bool tombstone) {
  TRUSS_CHECK(items_.empty() || items_.back().revision() < revision);
  items_.push_back({revision.main, static_cast<std::uint32_t>(revision.sub), tombstone});
}

void KeyEntry::put(Revision revision) {
  if (!live()) {
    created_ = revision.main;
    version_ = 0;
  }
  ++version_;
  append(revision, false);
}

void KeyEntry::tombstone(Revision revision) { append(revision, true); }

void KeyEntry::restore(Revision revision, bool tombstone, std::int64_t created,
                       std::int64_t version) {
  append(revision, tombstone);
  created_ = created;
  version_ = version;
}

void KeyEntry::follow_up(const KeyEntry& later) {
  for (const Item& item : later.items_) append(item.revision(), item.tombstone);
  created_ = later.created_;
  version_ = later.version_;
}

void KeyEntry::compact(std::int64_t at) {
  const Item* newest = newest_at(at);
  if (!newest) return;
  const bool keep = !newest->tombstone || newest->main == at;
  const auto first_kept = items_.begin() + (newest - items_.data()) + (keep ? 0 : 1);
  items_.erase(items_.begin(), first_kept);
  if (items_.size() <= 1) items_.shrink_to_fit();
}

}  // namespace truss::mvcc
