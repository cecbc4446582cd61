#include "codec/txn_limit.h"

#include <algorithm>
#include <array>
#include <string>

#include "codec/wire_scan.h"
#include "truss/common/coding.h"

namespace truss::api {
namespace {

constexpr std::size_t kSmallTxnBytes = 4 << 10;
constexpr std::uint32_t kCompareField = 1;
constexpr std::uint32_t kFailureField = 3;
constexpr std::uint32_t kNestedTxnField = 4;  // of RequestOp

/// Returns the length of the longest of the lists `compare`, `success` and `failure`.
std::uint64_t encoded_op_count(ByteView txn) {
  std::array<std::uint64_t, kFailureField + 1> counts{};
  for (PbReader in(txn); in.next();) {
    if (in.field() <= kFailureField) ++counts[in.field()];
  }
  return std::ranges::max(counts);
}

/// Returns the transaction in an operation, or nothing. The last member of a oneof counts.
ByteView encoded_nested_txn(ByteView op) {
  ByteView txn;
  for (PbReader in(op); in.next();) {
    if (in.field() <= kNestedTxnField)
      txn = in.field() == kNestedTxnField ? in.bytes() : ByteView();
  }
  return txn;
}

/// A nested transaction may use what its parent has left of the limit.
bool exceeds_op_limit(ByteView txn, std::uint64_t max_ops, int depth) {
  const std::uint64_t count = encoded_op_count(txn);
  if (count > max_ops) return true;
  if (depth >= WireSchema::kMaxDepth) return false;
  for (PbReader in(txn); in.next();) {
    if (in.field() <= kCompareField || in.field() > kFailureField) continue;
    if (exceeds_op_limit(encoded_nested_txn(in.bytes()), max_ops - count, depth + 2)) return true;
  }
  return false;
}

}  // namespace

SharedBytes limit_txn(SharedBytes request, std::uint64_t max_ops) {
  if (request.size() <= kSmallTxnBytes || !exceeds_op_limit(request.view(), max_ops, 0))
    return request;
  std::string compares;
  for (std::uint64_t i = 0; i <= max_ops; ++i) compares.append({kCompareField << 3 | 2, '\0'});
  return SharedBytes::copy(compares);
}

std::size_t count_operations(ByteView txn, std::size_t most) {
  std::size_t count = 0;
  for (PbReader in(txn); count < most && in.next();) {
    ++count;
    if (in.field() != kCompareField)
      count += count_operations(encoded_nested_txn(in.bytes()), most - count);
  }
  return count;
}

}  // namespace truss::api
