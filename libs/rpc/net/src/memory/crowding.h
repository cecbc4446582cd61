#pragma once

#include <algorithm>
#include <cstdint>

#include "truss/net/memory_policy.h"

/// The rules for a crowd: many connections that each hold too little for must_slow_down(), but fill
/// the memory together. Each takes some more input before it stops, so a crowd must stop earlier.
namespace truss::net {

/// Whether crowds must wait. `charged` is the lasting memory plus all charges, which may_hold()
/// bounds. Waiting helps only if the rest exceeds the eighth that the raft log may keep.
inline bool is_crowded(const MemoryUse& use, std::uint64_t charged) {
  return !use.fits(use.used + memory_reserve(use.hard_limit)) &&
         use.used > charged + use.hard_limit / 8;
}

/// Whether a connection that holds `client` bytes is part of a crowd. `totals` maps all
/// connections, including this one, to their bytes. None counts for more than `client`, so a few
/// large holders make no crowd. The bound falls as the memory fills.
template <class Totals>
bool is_in_crowd(const MemoryUse& use, std::uint64_t client, const Totals& totals) {
  if (client < kSmallMessageBytes) return false;
  std::uint64_t crowd = 0;
  for (const auto& total : totals) crowd += std::min<std::uint64_t>(total.second, client);
  const std::uint64_t most = use.hard_limit - memory_reserve(use.hard_limit);
  const std::uint64_t free = most - std::min(most, use.used);
  return crowd > client + std::max(free / 2, use.hard_limit / 64);
}

}  // namespace truss::net
