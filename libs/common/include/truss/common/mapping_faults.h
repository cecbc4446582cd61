#pragma once

#include <cstdint>

#include "truss/common/file_system.h"

/// Read errors under a memory mapping, which the kernel reports with SIGBUS.
namespace truss {

/// Reads those of the first `bytes` of `mapping` that are not in memory yet. Returns false if
/// touching one of them would raise SIGBUS. Before Linux 5.14, it always returns true.
bool is_readable(const Mapping& mapping, std::uint64_t bytes);

}  // namespace truss
