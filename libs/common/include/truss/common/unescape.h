#pragma once

#include <string>
#include <string_view>

#include "truss/common/error.h"

namespace truss {

/// Reverses append_printable(), whose escapes are those of Go: `\n`, `\"`, `\xff`, `\u200b` and
/// `\U000e0001`. Errors: kInvalidArgument, with the position of an invalid escape. Thread: any.
Result<std::string> unescape(std::string_view text);

}  // namespace truss
