#include <memory>
#include <utility>

#include "store/store_impl.h"
#include "truss/schema/key_value.h"

/// A record never changes once it is written. Where a disk or a hand changed one all the same, most
/// other members still have it as it was.
namespace truss::mvcc {

Result<cluster::StoredRecords> Store::stored_records(const cluster::StoredRecords& wanted) const {
  TRUSS_ASSIGN(ReadView view, impl_->backend->view());
  cluster::StoredRecords out;
  std::size_t bytes = 0;
  const auto add = [&](const ReadView::Record& record) -> Result<bool> {
    bytes += record.value.size();
    if (!out.records.empty() && bytes > cluster::StoredRecords::kMostBytes) return false;
    out.records.push_back({std::string(record.key), std::string(record.value)});
    return false;
  };
  for (const cluster::StoredRecord& record : wanted.records) {
    TRUSS_ASSIGN(const auto at, schema::decode_revision(record.key));
    const Revision next = {at.revision.main, at.revision.sub + 1};
    if (!at.tombstone) TRUSS_TRY(view.scan(at.revision, next, add));
  }
  return out;
}

/// Index and lessor know what the record says beside the value, so that has to be right already.
Result<bool> Store::Impl::replace_record(bolt::Bucket& keys,
                                         const cluster::StoredRecord& record) const {
  TRUSS_ASSIGN(const auto at, schema::decode_revision(record.key));
  TRUSS_ASSIGN(const auto right, schema::decode_key_value(record.value));
  TRUSS_ASSIGN(const auto present, keys.get(record.key));
  if (at.tombstone || !present || *present == record.value) return false;
  auto wrong = schema::decode_key_value(*present);
  if (!wrong) return false;
  wrong->value = right.value;
  if (*wrong != right) return false;
  {
    const std::shared_lock lock(mutex);
    const KeyEntry* entry = index.find(right.key);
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
  // What is wrong may be in memory still, and would be written after it.
  impl_->backend->commit([impl = impl_, change, finish] { impl->backend->update(change, finish); });
}

}  // namespace truss::mvcc
