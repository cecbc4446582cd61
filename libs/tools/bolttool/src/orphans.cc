#include "orphans.h"

#include <algorithm>

#include "truss/bolt/freelist_page.h"
#include "truss/schema/key_value.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"

namespace truss::bolttool {
namespace {

bool is_revision_record(const bolt::KeyValue& kv) {
  const auto at = schema::decode_revision(kv.key);
  const auto record = schema::decode_key_value(kv.value);
  return at && record && (at->tombstone || record->mod_revision == at->revision.main);
}

bool is_lease_record(const bolt::KeyValue& kv) {
  if (kv.is_bucket || kv.key.size() != sizeof(std::int64_t)) return false;
  const auto lease = schema::decode_lease(kv.value);
  return lease && lease->ttl > 0 && schema::lease_key(lease->id) == kv.key;
}

}  // namespace

LeafKind kind_of(const LooseLeaf& leaf) {
  const bool revisions = std::all_of(leaf.pairs.begin(), leaf.pairs.end(), [](const auto& kv) {
    return !kv.is_bucket && schema::decode_revision(kv.key).has_value();
  });
  if (revisions && std::ranges::any_of(leaf.pairs, is_revision_record)) return LeafKind::kRevisions;
  if (std::ranges::all_of(leaf.pairs, is_lease_record)) return LeafKind::kLeases;
  const bool buckets = std::all_of(leaf.pairs.begin(), leaf.pairs.end(),
                                   [](const auto& kv) { return kv.is_bucket; });
  return buckets ? LeafKind::kBuckets : LeafKind::kOther;
}

bool holds_buckets(const LooseLeaf& leaf) {
  return std::ranges::any_of(leaf.pairs, &bolt::KeyValue::is_bucket);
}

Orphans::Orphans(const Image& image, const bolt::PageSet& reached) : free_(image.file_pages()) {
  if (image.meta().page_size != 0 && image.meta().freelist != bolt::kNoFreelist) {
    if (const auto list = bolt::read_freelist(image.view(), image.meta().freelist)) {
      for (const std::uint64_t id : list->ids) static_cast<void>(free_.insert({id, 1}));
      listed_below_ = image.meta().high_water;
    }
  }
  for (std::uint64_t id = bolt::kFirstDataPage; id < image.file_pages(); ++id) {
    if (!reached.contains(id)) add(image, id);
  }
}

void Orphans::add(const Image& image, std::uint64_t id) {
  auto leaf = read_loosely(image, id, false);
  if (!leaf) return;
  const LeafKind kind = kind_of(*leaf);
  pages_.push_back({*std::move(leaf), kind, free_.contains(id), false});
}

bool Orphans::fits(const Page& page, const bolt::KeyBounds& bounds, LeafKind kind) {
  if (page.kind != kind) return false;
  if (bounds.has_low && page.leaf.first() < bounds.low) return false;
  return !bounds.has_high || page.leaf.last() < bounds.high;
}

bool Orphans::misses(const bolt::KeyBounds& bounds, LeafKind kind) const {
  return std::any_of(pages_.begin(), pages_.end(), [&](const Page& page) {
    return !page.listed_free && fits(page, bounds, kind);
  });
}

bool Orphans::begins(ByteView key, const bolt::KeyBounds& bounds, LeafKind kind) const {
  return std::any_of(pages_.begin(), pages_.end(), [&](const Page& page) {
    return !page.listed_free && page.leaf.first() == key && fits(page, bounds, kind);
  });
}

std::vector<Orphans::Page*> Orphans::inside(const bolt::KeyBounds& bounds, LeafKind kind) {
  std::vector<Page*> fitting;
  for (Page& page : pages_) {
    if (fits(page, bounds, kind)) fitting.push_back(&page);
  }
  return fitting;
}

Orphans::Gathered Orphans::gather(std::vector<Page*> fitting) {
  // The last one wins.
  std::stable_sort(fitting.begin(), fitting.end(),
                   [](const Page* a, const Page* b) { return a->listed_free > b->listed_free; });
  std::map<ByteView, bolt::KeyValue> merged;
  Gathered out;
  for (Page* page : fitting) {
    page->used = true;
    ++out.pages;
    for (const bolt::KeyValue& kv : page->leaf.pairs) {
      const auto [at, fresh] = merged.emplace(kv.key, kv);
      if (fresh) continue;
      if (at->second.value != kv.value) ++out.conflicts;
      at->second = kv;
    }
  }
  for (const auto& [key, kv] : merged) out.pairs.push_back(kv);
  return out;
}

}  // namespace truss::bolttool
