#pragma once

#include <algorithm>
#include <string>
#include <string_view>

/// Functions that normalize text written by users or generated from templates.
namespace truss {

/// Returns `text` without leading and trailing whitespace.
inline std::string_view trim_space(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n\v\f";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

/// Returns `text` with ASCII letters converted to lower case.
inline std::string ascii_lower(std::string_view text) {
  std::string out(text);
  for (char& c : out) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return out;
}

/// Normalizes a URL as etcd does before it stores the URL or hashes it into an ID: trims whitespace
/// and converts the scheme to lower case. The host is not changed.
inline std::string tidy_url(std::string_view url) {
  url = trim_space(url);
  const std::size_t end = url.find("://");
  if (end == std::string_view::npos) return std::string(url);
  return ascii_lower(url.substr(0, end)) + std::string(url.substr(end));
}

}  // namespace truss
