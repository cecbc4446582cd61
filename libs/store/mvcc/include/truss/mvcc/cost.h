#pragma once

#include <cstdint>

#include "truss/mvcc/requests.h"

/// Estimates the work of a request before it runs. An estimate takes the lock on the key index for
/// a few tree searches per operation, and never reads the database. Thread: any.
namespace truss::mvcc {

class Store;

/// Upper bounds for the store as it is now. They are close for the current revision. They can be
/// far too high for a filter, and for an earlier revision of a range whose keys have since been
/// created or deleted in large numbers.
struct Cost {
  /// Entries of the key index that are examined, as in RangeResult::keys_scanned.
  std::int64_t keys_scanned = 0;
  /// Keys in the response, and values that are fetched only to be sorted, compared or kept.
  std::int64_t keys_returned = 0;
  /// Bytes of the keys and values in the response.
  std::int64_t bytes_returned = 0;
  /// Keys that are put or deleted.
  std::int64_t keys_written = 0;
  /// Bytes of the values that are fetched only to be sorted, compared or kept.
  std::int64_t bytes_examined = 0;

  Cost& operator+=(const Cost& other);
  friend bool operator==(const Cost&, const Cost&) = default;
};

Cost estimate_cost(const Store& store, const RangeRequest& request);
/// Like estimate_cost(), but a read of one key is charged for the largest record of the store if
/// that is small. This saves a search, which would cost as much as the read itself.
Cost estimate_cost_quickly(const Store& store, const RangeRequest& request);
Cost estimate_cost(const Store& store, const PutRequest& request);
Cost estimate_cost(const Store& store, const DeleteRangeRequest& request);
/// Includes all compares and, for each field, the more expensive branch.
Cost estimate_cost(const Store& store, const TxnRequest& request);

}  // namespace truss::mvcc
