#pragma once

#include <cstdint>

#include "truss/common/file_system.h"

/// Read errors under a memory mapping, which the kernel reports with SIGBUS.
namespace truss {

/// Reads those of the `bytes` at `offset` of `file` that are not in the page cache. Returns false
/// if one of them cannot be read, so that touching it in `mapping`, a mapping of `file`, would
/// raise SIGBUS.
bool is_readable(File& file, const Mapping& mapping, std::uint64_t bytes, std::uint64_t offset = 0);

}  // namespace truss
