#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "truss/mvcc/requests.h"

namespace truss::mvcc {

class Store;

/// The result of a keys-only range request, without an object for each key. The other fields are
/// those of RangeResult.
struct KeyList {
  /// Consecutive parts of the field `kvs` of an encoded RangeResponse.
  std::vector<SharedBytes> blocks;
  std::int64_t revision = 0;
  std::int64_t count = 0;
  bool more = false;
  std::int64_t keys_scanned = 0;
};

/// Returns what Store::range would return, in one pass over the key index. Returns nullopt if the
/// caller must use Store::range: if the request is not a keys-only read of a range in key order
/// without filters, if it fails, or if the index lacks a field of a key. Thread: any.
std::optional<KeyList> list_keys(Store& store, const RangeRequest& request);

}  // namespace truss::mvcc
