#include "requests/shared_keys.h"

namespace truss::server {

std::shared_ptr<const KeySharing> SharedKeys::observe(const std::string& key) {
  std::unique_lock lock(table_->mutex);
  const auto entry = table_->entries.try_emplace(key).first;
  ++entry->second.observers;
  lock.unlock();
  return {&entry->second.sharing, [table = table_, entry](const KeySharing*) {
            const std::lock_guard releasing(table->mutex);
            if (--entry->second.observers == 0) table->entries.erase(entry);
          }};
}

void SharedKeys::comparison_failed(const mvcc::TxnRequest& txn, std::int64_t revision) {
  if (txn.compare.empty() || txn.success.empty()) return;
  const mvcc::Compare& absent = txn.compare.front();
  const auto* create = std::get_if<mvcc::PutRequest>(&txn.success.front().op);
  if (create == nullptr || create->key != absent.key) return;
  if (absent.target == mvcc::CompareTarget::kValue || absent.target == mvcc::CompareTarget::kLease)
    return;
  const bool by_truss = absent.result == mvcc::CompareResult::kLess && absent.number == 1;
  if (!by_truss && absent.number != 0) return;
  const std::lock_guard lock(table_->mutex);
  const auto entry = table_->entries.find(absent.key);
  if (entry == table_->entries.end()) return;
  KeySharing& sharing = entry->second.sharing;
  (by_truss ? sharing.joined_by_truss : sharing.joined_by_other) = revision;
}

void SharedKeys::skipped_to(std::int64_t revision) {
  const std::lock_guard lock(table_->mutex);
  for (auto& [key, entry] : table_->entries) entry.sharing.unobserved = revision;
}

}  // namespace truss::server
