#pragma once

#include <cstdint>
#include <optional>

namespace truss::mvcc {

class Store;

/// Returns nullopt while the store has detached all keys from their leases, which it does to make
/// room for a snapshot's index. A reader has seen the true keys of a lease if this function returns
/// the same number before and after. Thread: any.
std::optional<std::uint64_t> lease_attachment(const Store& store);

}  // namespace truss::mvcc
