#pragma once

#include <cstdint>
#include <string_view>

#include "truss/common/error.h"

namespace truss {

/// Parses a number of bytes, such as `4096`, `8GB`, `2Gi` or `1.5 GiB`, and rounds it down.
///
/// `kB`, `MB`, `GB` and `TB` are powers of 1000. `KiB`, `Ki` and `K`, and likewise the larger
/// units, are powers of 1024. The case of a unit does not matter.
/// Errors: kInvalidArgument, with examples of valid sizes.
Result<std::uint64_t> parse_byte_size(std::string_view text);

}  // namespace truss
