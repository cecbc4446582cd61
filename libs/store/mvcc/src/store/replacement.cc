#include <memory>
#include <utility>

#include "store/store_impl.h"
#include "truss/schema/key_value.h"

/// Repairs individual records. A record never changes after it is written. If a disk error or a
/// manual edit changes one anyway, the majority of members still have the original.
namespace truss::mvcc {

Result<cluster::StoredRecords> Store::stored_records(
    const cluster::StoredRecords& requested) const {
  TRUSS_ASSIGN(ReadView view, impl_->backend->view());
  cluster::StoredRecords out;
  std::size_t bytes = 0;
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

/// Replaces a record only if it differs in nothing but its value, because the index and the lessor
/// already depend on the other fields. Returns whether the record was replaced.
Result<bool> Store::Impl::replace_record(bolt::Bucket& keys,
                                         const cluster::StoredRecord& record) const {
  TRUSS_ASSIGN(const auto at, schema::decode_revision(record.key));
  TRUSS_ASSIGN(const auto correct, schema::decode_key_value(record.value));
  TRUSS_ASSIGN(const auto present, keys.get(record.key));
  if (at.tombstone || !present || *present == record.value) return false;
  auto stored = schema::decode_key_value(*present);
  if (!stored) return false;
  stored->value = correct.value;
  if (*stored != correct) return false;
  {
    const std::shared_lock lock(mutex);
    const KeyEntry* entry = index.find(correct.key);
    if (entry == nullptr || !entry->has(at.revision)) return false;
  }
  TRUSS_TRY(keys.put(record.key, record.value));
  return true;
}

void Store::replace_records(cluster::StoredRecords records, ReplaceCallback done) {
  struct Replacement {
    cluster::StoredRecords offered;
    cluster::StoredRecords taken;
    ReplaceCallback done;
  };
  auto work = std::make_shared<Replacement>(Replacement{std::move(records), {}, std::move(done)});
  const auto change = [impl = impl_, work](bolt::Tx& tx) -> Result<> {
    TRUSS_ASSIGN(auto keys,
                 tx.create_bucket_if_absent(schema::bucket_name(schema::BucketId::kKey)));
    for (const cluster::StoredRecord& record : work->offered.records) {
      TRUSS_ASSIGN(const bool taken, impl->replace_record(keys, record));
      if (taken) work->taken.records.push_back({record.key, {}});
    }
    return {};
  };
  const auto finish = [impl = impl_, work](Result<> outcome) {
    if (!outcome) return work->done(Unexpected(std::move(outcome).error()));
    if (!work->taken.records.empty()) {
      impl->kept_hashes.clear();
      impl->kept_slots.clear();
    }
    work->done(std::move(work->taken));
  };
  // Commit first. The corrupt record may still be in the open batch, and would otherwise overwrite
  // the repair.
  impl_->backend->commit([impl = impl_, change, finish] { impl->backend->update(change, finish); });
}

}  // namespace truss::mvcc
