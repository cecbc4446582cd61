// The names that all tools accept for the same concept.
#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <array>

#include "truss/tool/command.h"

namespace truss::tool {
namespace {

/// Each line lists the names of one option. The help shows the first long name, and
/// docs/reference/tool-conventions.md lists the others.
constexpr std::array kConcepts = {
    "-n,--dry-run",
    "--limit,-n,--rows",
    "-f,--follow",
    "--rev,--revision",
    "--duration,--for",
    "--from-index,--start-index",
    "--endpoints,--endpoint",
    "--initial-cluster-token,--cluster-token",
    "--keys-only,--key-only",
    "--scratch,--temp-dir",
    "--plot,--svg",
};

std::vector<std::string> spellings(const std::string& names) { return absl::StrSplit(names, ','); }

bool has_spelling(const std::string& names, const std::string& name) {
  return std::ranges::count(spellings(names), name) > 0;
}

/// Returns the names in `shared` that no other option has, followed by the option's own names.
std::string merged_names(const std::string& shared, const Option& option,
                         const std::vector<Option>& all) {
  std::vector<std::string> names;
  for (const std::string& name : spellings(shared + "," + option.names)) {
    const bool taken = std::ranges::any_of(all, [&](const Option& other) {
      return &other != &option && has_spelling(other.names, name);
    });
    if (!taken && std::ranges::count(names, name) == 0) names.push_back(name);
  }
  return absl::StrJoin(names, ",");
}

}  // namespace

void Command::use_shared_names() {
  for (const char* shared : kConcepts) {
    for (Option& each : options_) {
      if (has_spelling(shared, "--" + each.long_name()))
        each.names = merged_names(shared, each, options_);
    }
  }
  for (const auto& sub : commands_) sub->use_shared_names();
}

}  // namespace truss::tool
