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
  std::vector<std::string> own_names;
  own_names.reserve(options_.size());
  for (const Option& each : options_) own_names.push_back("--" + each.long_name());
  for (const char* shared : kConcepts) {
    const std::vector<std::string> names = spellings(shared);
    for (std::size_t i = 0; i < options_.size(); ++i) {
      if (std::ranges::count(names, own_names[i]) > 0)
        options_[i].names = merged_names(shared, options_[i], options_);
    }
  }
  for (const auto& sub : commands_) sub->use_shared_names();
}

}  // namespace truss::tool
