#include <absl/container/flat_hash_set.h>

#include "store/store_impl.h"

/// HashKV: the CRC by which members compare their keys.
namespace truss::mvcc {
namespace {

constexpr std::size_t kWalkSlice = 2'000;  // keys looked at under one hold of the lock

/// What a compaction at `revision` would keep, as far as `compacted` could have dropped it.
struct KeepSet {
  absl::flat_hash_set<std::pair<std::int64_t, std::int64_t>> revisions;
  bool empty = true;
};

}  // namespace

Result<HashKv> Store::hash_kv(std::int64_t revision) {
  Impl& s = *impl_;
  const ScopedTime timed(s.clock, s.metrics.hashes);
  if (auto kept = s.kept_hashes.find(revision)) {
    kept->current_revision = current_revision();
    return *kept;
  }
  HashKv out;
  std::shared_lock lock(s.mutex);
  out.current_revision = s.current;
  out.compact_revision = s.compacted;
  out.hash_revision = revision == 0 ? s.current : revision;
  if (revision > 0 && revision < s.compacted) return Unexpected(errors::compacted());
  if (out.hash_revision > s.current) return Unexpected(errors::future_revision());
  TRUSS_ASSIGN(ReadView view, s.backend->view());
  s.add_reader_locked(out.hash_revision);
  const std::uint64_t generation = s.generation;
  lock.unlock();

  KeepSet keep;
  bool replaced = false;
  std::optional<std::string> from = std::string();
  while (from && out.compact_revision >= 0) {
    std::shared_lock slice(s.mutex);
    replaced = s.generation != generation;
    if (replaced) break;
    from = s.index.walk(*from, kWalkSlice, [&](const KeyEntry& entry) {
      const KeyEntry::Item* item = entry.live_at(out.hash_revision);
      if (!item) return;
      keep.empty = false;
      if (item->main <= out.compact_revision) keep.revisions.emplace(item->main, item->sub);
    });
  }
  s.drop_reader(out.hash_revision);
  if (replaced) return hash_kv(revision);  // the index is no longer that of the view

  KeysHash hash(out.compact_revision);
  if (!keep.empty) hash.note_live();
  const auto feed = [&](const ReadView::Record& r) -> Result<bool> {
    const bool live = r.revision.main <= out.compact_revision &&
                      keep.revisions.contains({r.revision.main, r.revision.sub});
    hash.add({r.revision, r.tombstone}, {.pair = {r.key, r.value}}, live);
    return true;
  };
  TRUSS_TRY(view.scan({0, 0}, {out.hash_revision + 1, 0}, feed));
  out.hash = hash.value();
  return out;
}

std::vector<HashKv> Store::compaction_hashes(std::int64_t revision) const {
  return impl_->kept_hashes.above(revision);
}

}  // namespace truss::mvcc
