#pragma once

#include <cstddef>
#include <string>

#include "truss/common/bytes.h"
#include "truss/common/error.h"

namespace truss::net {

/// `bytes` in gzip's format (RFC 1952), made fast rather than small.
std::string gzip(ByteView bytes);

/// What is in gzip's format in `bytes`, one member or several.
/// Errors: kResourceExhausted: it is larger than `limit_bytes`, of which no more than a few are
/// kept; kInvalidArgument: not gzip, damaged, or cut.
Result<std::string> gunzip(ByteView bytes, std::size_t limit_bytes);

}  // namespace truss::net
