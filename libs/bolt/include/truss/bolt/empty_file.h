#pragma once

#include <cstdint>
#include <string>

namespace truss::bolt {

/// Returns the bytes of a database without buckets or checksums. `page_size` is as in Options, and
/// must be valid.
std::string empty_file(std::uint32_t page_size);

}  // namespace truss::bolt
