#pragma once

#include <cstdint>
#include <optional>
#include <type_traits>

#include "truss/common/error.h"

namespace truss::mvcc {

class Store;

/// Returns nullopt while the store switches to another database, because leases may then lack their
/// keys. Otherwise, it returns a number that each switch changes. Thread: any.
std::optional<std::uint64_t> lease_attachment(const Store& store);

/// Returns the Result of `read`, which examines the keys of leases. Errors: kUnavailable if keys
/// may have been missing. Thread: any.
template <class Read>
std::invoke_result_t<Read> with_lease_keys(const Store& store, Read read) {
  const auto attachment = lease_attachment(store);
  auto result = read();
  if (attachment && attachment == lease_attachment(store)) return result;
  return fail(Code::kUnavailable, "this member is switching to another database; try again");
}

}  // namespace truss::mvcc
