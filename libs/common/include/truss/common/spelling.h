#pragma once

#include <algorithm>
#include <string>
#include <string_view>

/// Text as people and templates write it, brought to the form that counts.
namespace truss {

/// Without blanks, tabs and line ends at either end.
inline std::string_view trim_space(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n\v\f";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

/// ASCII letters in lower case.
inline std::string ascii_lower(std::string_view text) {
  std::string out(text);
  for (char& c : out) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return out;
}

/// A URL as etcd keeps it and hashes it into ids: no space around it, the scheme in lower case, and
/// the host as it was written.
inline std::string tidy_url(std::string_view url) {
  url = trim_space(url);
  const std::size_t end = url.find("://");
  if (end == std::string_view::npos) return std::string(url);
  return ascii_lower(url.substr(0, end)) + std::string(url.substr(end));
}

}  // namespace truss
