#pragma once

#include <algorithm>
#include <string>
#include <string_view>

/// Functions that normalize text written by users or generated from templates.
namespace truss {

/// Returns `text` without leading and trailing whitespace.
std::string_view trim_space(std::string_view text);

/// Returns `text` with ASCII letters converted to lower case.
std::string ascii_lower(std::string_view text);

/// Returns whether the texts differ at most in the case of ASCII letters.
bool equals_ignoring_case(std::string_view a, std::string_view b);

/// Normalizes a URL as etcd does before it stores the URL or hashes it into an ID: trims whitespace
/// and converts the scheme to lower case. The host is not changed.
inline std::string tidy_url(std::string_view url) {
  url = trim_space(url);
  const std::size_t end = url.find("://");
  if (end == std::string_view::npos) return std::string(url);
  return ascii_lower(url.substr(0, end)) + std::string(url.substr(end));
}

}  // namespace truss
