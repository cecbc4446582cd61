#pragma once

#include <cstddef>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"

namespace truss::net {

/// Compresses `bytes` in the gzip format (RFC 1952), favoring speed over size.
std::string gzip(ByteView bytes);

/// Decompresses `bytes`, which holds one or more gzip members.
/// Errors: kResourceExhausted if the output exceeds `limit_bytes`, in which case decompression
/// stops just past the limit; kInvalidArgument if the input is not gzip, is corrupt or is
/// truncated.
Result<std::string> gunzip(ByteView bytes, std::size_t limit_bytes);

}  // namespace truss::net
