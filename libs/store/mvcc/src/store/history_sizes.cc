#include "truss/mvcc/history_sizes.h"

#include <algorithm>

#include "store/store_impl.h"
#include "truss/bolt/format.h"

namespace truss::mvcc {
namespace {

constexpr std::size_t kHistoryScanKeys = 2'000;  // keys examined per acquisition of the lock
/// A record also takes an element header, its revision key and a checksum in a leaf page.
constexpr std::uint64_t kLeafElementBytes = 16 + 17 + bolt::kChecksumBytes;

/// Returns the space that a record takes in a defragmented file of similar records. A leaf is
/// filled to 90%, but holds at least two records, so a record can take twice its size.
std::uint64_t stored_bytes(std::uint64_t record_bytes) {
  constexpr std::uint64_t kPage = bolt::kDefaultPageSize;
  const std::uint64_t bytes = record_bytes + kLeafElementBytes;
  const std::uint64_t records = std::max<std::uint64_t>(kPage * 9 / 10 / bytes, 2);
  const std::uint64_t leaf = bolt::kHeaderBytes + records * bytes + bolt::kTrailerBytes;
  return (leaf + kPage - 1) / kPage * kPage / records;
}

}  // namespace

HistoryScan::HistoryScan(const Store& store) : store_(store) {
  sizes_.compact_revision = store.compact_revision();
  sizes_.current_revision = store.current_revision();
  revisions_per_step_ = (sizes_.current_revision - sizes_.compact_revision) / kMaxSteps + 1;
  for (std::int64_t revision = sizes_.compact_revision; revision < sizes_.current_revision;) {
    revision += std::min(revisions_per_step_, sizes_.current_revision - revision);
    sizes_.steps.push_back({revision, 0});
  }
}

bool HistoryScan::advance() {
  const auto add_key = [this](const KeyEntry& entry) {
    const std::span<const KeyEntry::Item> changes = entry.changes();
    for (std::size_t i = 0; i < changes.size() && changes[i].main <= sizes_.current_revision; ++i) {
      const KeyEntry::Item& change = changes[i];
      const std::int64_t replaced_at = i + 1 < changes.size() ? changes[i + 1].main : INT64_MAX;
      if (change.tombstone) {
        // A compaction keeps a deletion at its own revision, so only the next one removes it.
        add(change.main + 1, stored_bytes(entry.key().size()));
      } else {
        // The index rounds sizes up, by about a twenty-fourth on average.
        add(replaced_at, stored_bytes(change.size.bytes() - change.size.bytes() / 24));
      }
    }
  };
  const Store::Impl& store = Store::Impl::of(store_);
  const std::shared_lock lock(store.mutex);
  std::optional<std::string> next = store.index.walk(next_key_, kHistoryScanKeys, add_key);
  if (!next) return true;
  next_key_ = *std::move(next);
  return false;
}

void HistoryScan::add(std::int64_t revision, std::uint64_t bytes) {
  if (revision > sizes_.current_revision) {
    sizes_.live_bytes += bytes;
  } else if (revision > sizes_.compact_revision) {  // A running compaction removes the others.
    const std::int64_t step = (revision - sizes_.compact_revision - 1) / revisions_per_step_;
    sizes_.steps[static_cast<std::size_t>(step)].bytes += bytes;
  }
}

}  // namespace truss::mvcc
