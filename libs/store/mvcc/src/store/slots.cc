#include "store/slots.h"

#include <utility>

#include "store/store_impl.h"
#include "truss/schema/key_value.h"

/// The CRC of a key assigns it to one of kSlots partitions, called slots. Members compare the
/// hashes of their slots to find the keys on which they differ. The hashes are computed either
/// during a compaction (compaction.cc) or by scanning all records in slices.
namespace truss::mvcc {
namespace {

constexpr std::size_t kSliceRecords = 1'000;
constexpr std::size_t kReadBytes = std::size_t{1} << 20;
constexpr std::size_t kKeysUnderLock = 2'000;

}  // namespace

Result<> Store::Impl::check_readable(std::int64_t revision) const {
  if (revision < compacted) return Unexpected(errors::compacted());
  if (revision > current) return Unexpected(errors::future_revision());
  return {};
}

bool Store::Impl::is_live(ByteView key, Revision revision, std::int64_t at) const {
  const std::shared_lock lock(mutex);
  const KeyEntry* entry = index.find(key);
  const KeyEntry::Item* item = entry == nullptr ? nullptr : entry->live_at(at);
  return item != nullptr && item->revision() == revision;
}

/// Returns a view for the next slice. Restarts the scan if the database has been replaced.
Result<ReadView> Store::Impl::view_for(SlotScan& scan) const {
  const std::shared_lock lock(mutex);
  TRUSS_TRY(check_readable(scan.found.revision));
  if (std::exchange(scan.database, generation) != generation) {
    scan.next = {};
    scan.found.slots.assign(cluster::kSlots, 0);
  }
  return backend->view();
}

/// Hashes one slice of records. Returns true when the hashes are complete and cached.
Result<bool> Store::Impl::scan_slots(SlotScan& scan) {
  TRUSS_ASSIGN(ReadView view, view_for(scan));
  const std::int64_t at = scan.found.revision;
  std::size_t records = 0;
  std::size_t bytes = 0;
  bool finished = true;
  const auto feed = [&](const ReadView::Record& r) -> Result<bool> {
    finished = records < kSliceRecords && bytes < kReadBytes;
    if (!finished) return false;
    scan.next = {r.revision.main, r.revision.sub + 1};
    ++records;
    bytes += r.value.size();
    if (r.tombstone) return true;
    // Skip a record that cannot be decoded, so that its slot differs from those of the other
    // members.
    const auto kv = schema::decode_key_value(r.value);
    if (kv && is_live(kv->key, r.revision, at))
      add_record(scan.found, kv->key, {.pair = {r.key, r.value}});
    return true;
  };
  TRUSS_TRY(view.scan(scan.next, {at + 1, 0}, feed));
  const std::shared_lock lock(mutex);
  TRUSS_TRY(check_readable(at));
  if (!finished || generation != scan.database) return false;
  kept_slots.keep(std::move(scan.found));
  return true;
}

Result<std::vector<Revision>> Store::Impl::find_slot_keys(std::int64_t at,
                                                          std::span<const std::uint32_t> slots,
                                                          std::size_t max_keys,
                                                          cluster::SlotKeys& out) const {
  std::vector<bool> selected(cluster::kSlots);
  for (const std::uint32_t slot : slots) selected[slot % cluster::kSlots] = true;
  std::vector<Revision> revisions;
  std::optional<std::string> from = std::string();
  while (from && !out.more) {
    const std::shared_lock lock(mutex);
    TRUSS_TRY(check_readable(at));
    from = index.walk(*from, kKeysUnderLock, [&](const KeyEntry& entry) {
      const KeyEntry::Item* item = entry.live_at(at);
      if (item == nullptr || out.more || entry.key().empty()) return;
      const std::uint32_t hash = crc32c(entry.key());
      if (!selected[hash % cluster::kSlots]) return;
      out.more = out.keys.size() == max_keys;
      if (out.more) return;
      const ByteView shown = entry.key().substr(0, cluster::StoredKey::kShownBytes);
      out.keys.push_back({std::string(shown), hash, item->main, 0, item->revision().sub});
      revisions.push_back(item->revision());
    });
  }
  return revisions;
}

Result<cluster::SlotKeys> Store::slot_keys(std::int64_t revision,
                                           std::span<const std::uint32_t> slots,
                                           std::size_t max_keys) const {
  cluster::SlotKeys out;
  TRUSS_ASSIGN(const auto revisions, impl_->find_slot_keys(revision, slots, max_keys, out));
  TRUSS_ASSIGN(ReadView view, impl_->backend->view());
  for (std::size_t i = 0; i < revisions.size(); ++i) {
    const Revision at = revisions[i];
    TRUSS_TRY(view.scan(at, {at.main, at.sub + 1}, [&](const ReadView::Record& r) -> Result<bool> {
      out.keys[i].record_hash = crc32c(r.value, crc32c(r.key));
      return true;
    }));
  }
  const std::shared_lock lock(impl_->mutex);
  TRUSS_TRY(impl_->check_readable(revision));
  return out;
}

std::shared_ptr<const cluster::SlotHashes> Store::slot_hashes(std::int64_t revision) const {
  return impl_->kept_slots.find(revision);
}

void Store::hash_slots(bool on) { impl_->hash_slots = on; }

bool Store::compacting() const {
  const std::lock_guard lock(impl_->jobs_mutex);
  return !impl_->jobs.empty();
}

Result<bool> Store::scan_slots(SlotScan& scan) { return impl_->scan_slots(scan); }

}  // namespace truss::mvcc
