#pragma once

#include "truss/mvcc/requests.h"

/// The compares of a transaction. Source: etcdserver/txn applyCompare.
namespace truss::mvcc {

/// Whether a key satisfies a compare. `kv` needs only the field that is compared.
bool holds_for(const Compare& compare, const schema::KeyValueView& kv);

/// An absent key has no value to compare, and its numbers count as zero.
inline bool holds_without_keys(const Compare& compare) {
  return compare.target != CompareTarget::kValue && holds_for(compare, {});
}

/// Whether the key index may lack the compared field of a key's newest record.
inline bool may_need_record(const Compare& compare) {
  return compare.target == CompareTarget::kValue || compare.target == CompareTarget::kLease;
}

}  // namespace truss::mvcc
