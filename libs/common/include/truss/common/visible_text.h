#pragma once

#include <string>
#include <string_view>

/// Shows names that can contain any byte, such as file names. Thread: any.
namespace truss {

/// Replaces control characters, invisible characters and invalid UTF-8 with escapes such as `\n`
/// and `\x1b`. The result is one line that a terminal does not interpret, and XML allows all of its
/// characters. Quotes and backslashes are kept, so a second call changes nothing.
std::string visible_text(std::string_view text);

/// Quotes `word` for a shell, if it needs quotes. visible_text() does not change the result.
std::string shell_word(std::string_view word);

}  // namespace truss
