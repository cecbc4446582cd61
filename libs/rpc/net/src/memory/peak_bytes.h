#pragma once

#include <cstdint>

#include "truss/net/memory_policy.h"

namespace truss::net {

/// Returns how much the memory use may rise if the demand is met. A large write counts twice,
/// because the WAL and the database copy it again after its grant has ended.
inline std::uint64_t peak_bytes(const MemoryDemand& demand) {
  return demand.bytes * (demand.purpose == Purpose::kWrite ? 2 : 1);
}

}  // namespace truss::net
