#include "codec/txn_limit.h"

#include <algorithm>
#include <array>
#include <string>

#include "codec/wire_peek.h"
#include "codec/wire_scan.h"
#include "truss/common/coding.h"

namespace truss::api {
namespace {

/// Requests of up to this size are cheap to decode, so they are passed on unchecked.
constexpr std::size_t kSmallTxnBytes = 4 << 10;
constexpr std::uint32_t kCompareField = 1;
constexpr std::uint32_t kFailureField = 3;
constexpr std::uint32_t kNestedTxnField = 4;  // of RequestOp

/// The lengths of the lists `compare`, `success` and `failure`, by field number.
using ListLengths = std::array<std::uint64_t, kFailureField + 1>;

void add_list_lengths(ByteView txn, ListLengths& lengths) {
  for (PbReader in(txn); in.next();) {
    if (in.field() <= kFailureField) ++lengths[in.field()];
  }
}

/// Returns the length of the longest list of the transaction nested in the RequestOp `op`. If the
/// field is repeated, the lengths add up, because the decoder merges the occurrences. They count
/// even if another member of the oneof replaces them, because the decoder has built them by then.
std::uint64_t nested_op_count(ByteView op) {
  ListLengths lengths{};
  for (PbReader in(op); in.next();) {
    if (in.field() == kNestedTxnField) add_list_lengths(in.bytes(), lengths);
  }
  return std::ranges::max(lengths);
}

/// `count` is the length of the longest list of `txn`, including the occurrences that are merged
/// with it. A nested transaction may use what its parent has left of the limit. `depth` counts
/// messages, and each level of nesting adds two: a RequestOp and a TxnRequest.
bool exceeds_op_limit(ByteView txn, std::uint64_t count, std::uint64_t max_ops, int depth) {
  if (count > max_ops) return true;
  if (depth >= WireSchema::kMaxDepth) return false;
  for (PbReader in(txn); in.next();) {
    if (in.field() <= kCompareField || in.field() > kFailureField) continue;
    const std::uint64_t nested = nested_op_count(in.bytes());
    for (PbReader op(in.bytes()); op.next();) {
      if (op.field() != kNestedTxnField) continue;
      if (exceeds_op_limit(op.bytes(), nested, max_ops - count, depth + 2)) return true;
    }
  }
  return false;
}

}  // namespace

/// Applies --max-txn-ops without decoding the request, which could take far more memory. A request
/// with too many operations is replaced by the shortest one that fails with the same error.
SharedBytes limit_txn(SharedBytes request, std::uint64_t max_ops) {
  if (request.size() <= kSmallTxnBytes) return request;
  ListLengths lengths{};
  add_list_lengths(request.view(), lengths);
  if (!exceeds_op_limit(request.view(), std::ranges::max(lengths), max_ops, 0)) return request;
  // The replacement consists of `max_ops` + 1 empty compares, each a tag and a length of 0.
  std::string compares;
  for (std::uint64_t i = 0; i <= max_ops; ++i) compares.append({kCompareField << 3 | 2, '\0'});
  return SharedBytes::copy(compares);
}

std::size_t count_operations(ByteView txn, std::size_t most) {
  std::size_t count = 0;
  for (PbReader in(txn); count < most && in.next();) {
    ++count;
    if (in.field() != kCompareField)
      count += count_operations(peek_text(in.bytes(), kNestedTxnField), most - count);
  }
  return count;
}

}  // namespace truss::api
