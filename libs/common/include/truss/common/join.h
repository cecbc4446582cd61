#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace truss {

/// Returns `text_of(item)` for each item, with `separator` between the texts. Empty texts at the
/// start are left out.
template <class Items, class TextOf>
std::string join_words(const Items& items, std::string_view separator, TextOf text_of) {
  std::string out;
  for (const auto& item : items) out.append(out.empty() ? "" : separator).append(text_of(item));
  return out;
}

/// Returns the words with `separator` between them. Empty words at the start are left out.
inline std::string join_words(const std::vector<std::string>& words, std::string_view separator) {
  return join_words(words, separator, [](std::string_view word) { return word; });
}

/// Returns the parts of `text` between the separators, including the empty ones.
std::vector<std::string> split(std::string_view text, char separator);

}  // namespace truss
