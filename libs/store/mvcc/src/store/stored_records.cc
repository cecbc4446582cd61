#include "store/store_impl.h"

/// Serves the requests of other members for individual records.
namespace truss::mvcc {

Result<cluster::StoredRecords> Store::stored_records(
    const cluster::StoredRecords& requested) const {
  TRUSS_ASSIGN(ReadView view, impl_->backend->view());
  cluster::StoredRecords out;
  std::size_t bytes = 0;
  // Each scan covers one revision, so the visitor always stops it.
  const auto add = [&](const ReadView::Record& record) -> Result<bool> {
    bytes += record.value.size();
    if (!out.records.empty() && bytes > cluster::StoredRecords::kMostBytes) return false;
    out.records.push_back({std::string(record.key), std::string(record.value)});
    return false;
  };
  for (const cluster::StoredRecord& record : requested.records) {
    TRUSS_ASSIGN(const auto at, schema::decode_revision(record.key));
    const Revision next = {at.revision.main, at.revision.sub + 1};
    if (!at.tombstone) TRUSS_TRY(view.scan(at.revision, next, add));
  }
  return out;
}

Result<bool> Store::is_newest_at(ByteView key, Revision revision, std::int64_t at) const {
  const std::shared_lock lock(impl_->mutex);
  if (impl_->compacted > at) return fail(Code::kAborted, "the revision was compacted meanwhile");
  const KeyEntry* entry = impl_->index.find(key);
  const KeyEntry::Item* newest = entry == nullptr ? nullptr : entry->newest_at(at);
  return newest != nullptr && newest->revision() == revision;
}

}  // namespace truss::mvcc
