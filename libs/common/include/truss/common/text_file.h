#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

/// The rule for the text files that users write: UTF-8 without zero bytes, with an optional
/// byte-order mark, and with LF or CRLF line endings. Thread: any.
namespace truss {

/// Returns the text without its byte-order mark, and with LF line endings.
/// Errors: kInvalidArgument, with the line's number but not its text, which may be a secret.
Result<std::string> plain_text(std::string_view bytes);

/// Reads a file and applies plain_text(). Errors: those of both steps, with the path.
Result<std::string> read_text_file(FileSystem& files, const std::string& path,
                                   std::uint64_t limit_bytes);

}  // namespace truss
