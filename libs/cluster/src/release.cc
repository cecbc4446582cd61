#include "truss/cluster/release.h"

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
  Version v;
  for (std::uint32_t* part : {&v.major, &v.minor, &v.patch}) {
    if (part != &v.major && !take_dot(text)) return std::nullopt;
    const auto number = take_number<std::uint32_t>(text);
    if (!number) return std::nullopt;
    *part = *number;
  }
  if (!text.empty() && text.front() != '-' && text.front() != '+') return std::nullopt;
  return v;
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
