// Debian's Abseil has its own string_view. These functions convert to it, and keep Abseil out of
// the headers.
#include "truss/common/spelling.h"

#include <absl/strings/ascii.h>
#include <absl/strings/match.h>
#include <absl/strings/str_split.h>

#include "truss/common/join.h"

namespace truss {

std::string_view trim_space(std::string_view text) {
  const auto rest = absl::StripAsciiWhitespace({text.data(), text.size()});
  return {rest.data(), rest.size()};
}

std::string ascii_lower(std::string_view text) {
  return absl::AsciiStrToLower({text.data(), text.size()});
}

bool equals_ignoring_case(std::string_view a, std::string_view b) {
  return absl::EqualsIgnoreCase({a.data(), a.size()}, {b.data(), b.size()});
}

std::vector<std::string> split(std::string_view text, char separator) {
  if (text.empty()) return {""};  // Abseil returns no part for a null view.
  return absl::StrSplit(absl::string_view(text.data(), text.size()), separator);
}

}  // namespace truss
