#include "truss/cluster/release.h"

#include <algorithm>
#include <array>

#include "truss/common/parse_number.h"

namespace truss::cluster {
namespace {

struct Release {
  std::string_view name;
  std::string_view server;
};
constexpr std::array<Release, static_cast<std::size_t>(kNewestLevel) + 1> kReleases = {
    {{"3.4", "3.4.45"}, {"3.5", "3.5.37"}, {"3.6", "3.6.18"}, {"3.7", "3.7.5"}, {"3.8", "3.8.0"}}};

const Release& release(CompatLevel level) { return kReleases.at(static_cast<std::size_t>(level)); }

/// Removes the suffix that starts at the first `mark`. Returns false if the suffix is malformed.
bool cut_version_suffix(std::string_view& text, char mark) {
  const std::size_t at = text.find(mark);
  if (at == std::string_view::npos) return true;
  const std::string_view suffix = text.substr(at + 1);
  text = text.substr(0, at);
  return !suffix.empty() && std::ranges::all_of(suffix, [](char c) {
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' ||
           c == '.';
  });
}

bool take_dot(std::string_view& text) {
  if (!text.starts_with('.')) return false;
  text.remove_prefix(1);
  return true;
}

}  // namespace

std::optional<CompatLevel> parse_compat_level(std::string_view text) {
  for (std::size_t i = 0; i < kReleases.size(); ++i) {
    if (kReleases[i].name == text) return static_cast<CompatLevel>(i);
  }
  return std::nullopt;
}

std::string_view level_name(CompatLevel level) { return release(level).name; }
std::string_view server_version(CompatLevel level) { return release(level).server; }
std::string cluster_version_of(CompatLevel level) { return std::string(level_name(level)) + ".0"; }

std::string Version::text() const {
  return std::to_string(major) + "." + std::to_string(minor) + "." + std::to_string(patch);
}

std::optional<Version> parse_version(std::string_view text) {
  constexpr std::size_t kMaxBytes = 256;
  if (text.size() > kMaxBytes || !cut_version_suffix(text, '+') || !cut_version_suffix(text, '-'))
    return std::nullopt;
  std::string_view rest = text;
  Version v;
  for (std::uint32_t* part : {&v.major, &v.minor, &v.patch}) {
    if (part != &v.major && !take_dot(rest)) return std::nullopt;
    *part = take_number<std::uint32_t>(rest).value_or(0);
  }
  // The comparison rejects missing numbers, leading zeros and trailing text.
  return v.text() == text ? std::optional(v) : std::nullopt;
}

Version version_of(CompatLevel level) { return *parse_version(server_version(level)); }

CompatLevel nearest_level(const Version& version) {
  auto level = kNewestLevel;
  while (level > CompatLevel::k34 && version < version_of(level).minor_only()) {
    level = static_cast<CompatLevel>(static_cast<int>(level) - 1);
  }
  return level;
}

bool is_release_before(const Version& before, const Version& release) {
  return before.major == release.major && before.minor + 1 == release.minor;
}

}  // namespace truss::cluster
