#pragma once

#include <string>

namespace truss {

/// Converts the contents of a text file to plain UTF-8. Removes a byte-order mark, and converts
/// UTF-16 if the file starts with a UTF-16 byte-order mark. Never fails: lone surrogates become
/// U+FFFD.
std::string decode_text_file(std::string bytes);

}  // namespace truss
