#pragma once

#include <optional>

#include "index/key_entry.h"
#include "truss/mvcc/errors.h"
#include "truss/mvcc/requests.h"

namespace truss::mvcc {

/// What a txn has deleted so far by ranges without an end. etcd's check for duplicate keys
/// overlooks these, so a later put may ask for the value or lease of a key that is gone by then.
struct DeletedKeys {
  /// Takes the next op. Errors: key_not_found for such a put.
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

  std::optional<ByteView> from{};  ///< all keys from this one on
};

}  // namespace truss::mvcc
