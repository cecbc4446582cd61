#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace truss::tool {

/// Returns `line` with a final line break, wrapped at spaces to `columns` characters. A width of 0
/// means no limit. Continuation lines are indented. A command in backticks can still be pasted into
/// a shell: it breaks only outside of quotes, and after a backslash. Longer words stay in one
/// piece.
std::string wrap_line(std::string_view line, std::size_t columns);

}  // namespace truss::tool
