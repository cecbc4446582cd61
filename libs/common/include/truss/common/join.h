#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace truss {

/// Returns the words with `separator` between them. Empty words at the start are left out.
inline std::string join_words(const std::vector<std::string>& words, std::string_view separator) {
  std::string out;
  for (const std::string& word : words) out.append(out.empty() ? "" : separator).append(word);
  return out;
}

/// Returns the parts of `text` between the separators, including the empty ones.
std::vector<std::string> split(std::string_view text, char separator);

}  // namespace truss
