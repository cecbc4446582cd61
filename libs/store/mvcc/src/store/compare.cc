#include "truss/mvcc/compare.h"

namespace truss::mvcc {
namespace {

template <class T>
int order(const T& a, const T& b) {
  return a < b ? -1 : (b < a ? 1 : 0);
}

/// Returns -1, 0 or 1 as the compared field of `kv` is below, equal to or above the operand.
int compare_to(const Compare& compare, const schema::KeyValueView& kv) {
  switch (compare.target) {
    case CompareTarget::kVersion:
      return order(kv.version, compare.number);
    case CompareTarget::kCreate:
      return order(kv.create_revision, compare.number);
    case CompareTarget::kMod:
      return order(kv.mod_revision, compare.number);
    case CompareTarget::kLease:
      return order(kv.lease, compare.number);
    case CompareTarget::kValue:
      return order(kv.value, compare.value);
  }
  return 0;  // an unknown target counts as equal
}

}  // namespace

bool holds_for(const Compare& compare, const schema::KeyValueView& kv) {
  const int result = compare_to(compare, kv);
  switch (compare.result) {
    case CompareResult::kEqual:
      return result == 0;
    case CompareResult::kNotEqual:
      return result != 0;
    case CompareResult::kGreater:
      return result > 0;
    case CompareResult::kLess:
      return result < 0;
  }
  return true;  // an unknown result holds
}

}  // namespace truss::mvcc
