#pragma once

#include <string>
#include <vector>

#include "truss/bolt/bolt.h"
#include "truss/schema/buckets.h"
#include "truss/schema/fingerprint.h"
#include "truss/schema/key_value.h"

namespace truss::schema {

inline Unexpected fail_at_pair(BucketId id, ByteView key, Error error) {
  return fail(
      "bucket " + std::string(bucket_name(id)) + ", key " + truss::quoted(key.substr(0, 64)),
      std::move(error));
}

/// Calls `visit(key, value)` for each pair of the bucket in order, none if it is absent. An error
/// of `visit` ends the walk and gets bucket and key put before it.
template <class Visit>
Result<> scan_bucket(bolt::Tx& tx, BucketId id, Visit&& visit) {
  TRUSS_ASSIGN(const auto bucket, tx.bucket(bucket_name(id)));
  if (!bucket) return {};
  auto cursor = bucket->cursor();
  TRUSS_ASSIGN(auto pair, cursor.first());
  while (pair) {
    if (Result<> visited = visit(pair->key, pair->value); !visited)
      return fail_at_pair(id, pair->key, std::move(visited).error());
    TRUSS_ASSIGN(pair, cursor.next());
  }
  return {};
}

/// A pair of the bucket `key`.
struct ScannedRecord {
  ScannedRecord(ByteView stored_key, ByteView stored_value)
      : key(stored_key),
        value(stored_value),
        kv(decode_key_value(value)),
        name(kv ? fingerprint(kv->key) : Fingerprint()) {}

  ByteView key, value;
  Result<KeyValueView> kv;
  Fingerprint name;  ///< of `kv->key`
};

/// Scans the bucket `key` like scan_bucket(), for a visitor that looks up each key in a large
/// table. `prefetch(name)` is called for a batch of records before `visit(record)` is, so that the
/// cache misses of the lookups overlap.
template <class Prefetch, class Visit>
Result<> scan_records(bolt::Tx& tx, const Prefetch& prefetch, const Visit& visit) {
  constexpr std::size_t kBatch = 32;
  std::vector<ScannedRecord> batch;
  Result<> visited;
  const auto visit_batch = [&] {
    for (const ScannedRecord& record : batch) prefetch(record.name);
    for (auto record = batch.begin(); visited && record != batch.end(); ++record) {
      if (Result<> result = visit(*record); !result)
        visited = fail_at_pair(BucketId::kKey, record->key, std::move(result).error());
    }
    batch.clear();
  };
  const Result<> scanned = scan_bucket(tx, BucketId::kKey, [&](ByteView key, ByteView value) {
    batch.emplace_back(key, value);
    if (batch.size() == kBatch) visit_batch();
    return visited;
  });
  visit_batch();  // The records before an unreadable page still count.
  return visited ? scanned : visited;
}

}  // namespace truss::schema
