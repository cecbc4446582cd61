#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

/// Parses what to_hex() and hex_text() write. Thread: any.
namespace truss {

/// Decodes pairs of hexadecimal digits of either case. Returns nullopt for any other text.
std::optional<std::string> from_hex(std::string_view text);

/// Parses the lower-case hexadecimal number in a file name or key. Upper case yields nullopt,
/// because the name that is built from the number would then be that of another file or key.
std::optional<std::uint64_t> parse_lower_hex(std::string_view text);

}  // namespace truss
