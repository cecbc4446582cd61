#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// The rule for empty selectors, which usually come from unset shell variables: an empty value
/// selects nothing, and a command fails if only empty values remain for one of its selections.
/// An empty --prefix alone counts as absent, because every key begins with it.
namespace truss::tool {

/// Returns what the option or positional argument `name` selects, or "" if it is no selector.
/// Numbers and choices need no entry, because they cannot be empty.
inline std::string_view selected_by(std::string_view name) {
  using Entry = std::pair<std::string_view, std::string_view>;
  static constexpr auto kSelectors = std::to_array<Entry>({
      {"KEY", "keys"},
      {"--prefix", "keys"},
      {"--only", "keys"},
      {"--namespace", "keys"},
      {"--entry-type", "entry types"},
      {"--start-snap", "start"},
      {"--since", "start"},
      {"--at", "time"},
      {"--at-a", "time of A"},
      {"--at-b", "time of B"},
  });
  const auto* found = std::ranges::find(kSelectors, name, &Entry::first);
  return found == kSelectors.end() ? std::string_view() : found->second;
}

/// Returns the values of `name` that take effect.
inline std::vector<std::string> effective_values(std::string_view name,
                                                 std::vector<std::string> values) {
  if (!selected_by(name).empty()) std::erase(values, "");
  return values;
}

struct NamedValue {
  std::string name;
  std::string value;
};

/// Returns the name of a selector whose selection has only empty values, or "" if there is none.
inline std::string empty_selector(const std::vector<NamedValue>& given) {
  for (const NamedValue& each : given) {
    const std::string_view selection = selected_by(each.name);
    const auto selects = [&](const NamedValue& other) {
      return !other.value.empty() && selected_by(other.name) == selection;
    };
    const bool is_unset = each.value.empty() && !selection.empty() && each.name != "--prefix";
    if (is_unset && std::ranges::none_of(given, selects)) return each.name;
  }
  return {};
}

}  // namespace truss::tool
