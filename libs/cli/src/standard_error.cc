#include "standard_error.h"

#include <absl/strings/str_join.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>

#include "truss/common/visible_text.h"
#include "typed.h"

namespace truss::tool {
namespace {

/// Each part of a path is replaced separately, because a message may show a derived path.
void escape_typed_line_breaks(const std::string& word, std::string& message) {
  if (word.find('\n') == std::string::npos) return;
  const std::vector<std::string> names = absl::StrSplit(word, absl::ByAnyChar("/=,"));
  for (const std::string& name : names) {
    if (name != "\n") absl::StrReplaceAll({{name, visible_text(name)}}, &message);
  }
}

std::string visible_message(std::string message) {
  if (message == kEraseLine) return message;
  for (const TypedPart& part : typed().parts)
    for (const std::string& word : part.words) escape_typed_line_breaks(word, message);
  std::vector<std::string> lines = absl::StrSplit(message, '\n');
  for (std::string& line : lines) line = visible_text(line);
  return absl::StrJoin(lines, "\n");
}

}  // namespace

std::streamsize StandardError::xsputn(const char* bytes, std::streamsize size) {
  const std::string text = visible_message({bytes, static_cast<std::size_t>(size)});
  return target_.sputn(text.data(), std::ssize(text)) == std::ssize(text) ? size : 0;
}

StandardError::int_type StandardError::overflow(int_type c) {
  if (traits_type::eq_int_type(c, traits_type::eof())) return traits_type::not_eof(c);
  const char byte = traits_type::to_char_type(c);
  return xsputn(&byte, 1) == 1 ? c : traits_type::eof();
}

}  // namespace truss::tool
