#pragma once

#include <optional>

#include "index/key_entry.h"
#include "truss/mvcc/errors.h"
#include "truss/mvcc/requests.h"

namespace truss::mvcc {

/// Tracks the keys that a transaction has deleted through unbounded ranges. etcd's duplicate-key
/// check misses these deletes, so a later put may try to keep the value or lease of a key that no
/// longer exists.
struct DeletedKeys {
  /// Processes the next operation. Errors: key_not_found for a put that keeps the value or lease of
  /// a deleted key.
  Result<> follow(const RequestOp& op) {
    const auto* del = std::get_if<DeleteRangeRequest>(&op.op);
    if (del && KeyRange{del->key, del->range_end}.endless()) add({del->key});
    const auto* put = std::get_if<PutRequest>(&op.op);
    if (put && (put->ignore_value || put->ignore_lease) && from && put->key >= *from) {
      return Unexpected(errors::key_not_found());
    }
    return {};
  }
  void add(const DeletedKeys& other) {
    if (other.from && (!from || *other.from < *from)) from = other.from;
  }

  std::optional<ByteView> from{};  ///< all keys >= this key have been deleted
};

}  // namespace truss::mvcc
