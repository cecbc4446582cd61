// Warnings about options that the user gave but that have no effect. typed() holds the parsed
// command line, and `names` is a comma-separated list of options.
#include <absl/strings/str_split.h>

#include <ostream>

#include "truss/tool/command.h"
#include "typed.h"

namespace truss::tool {

Command& Command::ignores(std::string names, std::string reason, std::function<bool()> when) {
  ignored_.push_back({std::move(names), std::move(reason), std::move(when)});
  return *this;
}

Command& Command::ignores_with(std::string names, const std::string& other) {
  return ignores(std::move(names), "with " + other, [other] { return was_given(other); });
}

Command& Command::ignores_without(std::string names, const std::string& other) {
  return ignores(std::move(names), "without " + other, [other] { return !was_given(other); });
}

bool was_given(const std::string& name) { return typed().given.contains(name); }

void warn_of_ignored(Console& console, const std::string& names, const std::string& reason) {
  for (const absl::string_view name : absl::StrSplit(names, ',')) {
    const auto given = typed().given.find(std::string(name));
    if (given == typed().given.end() || !typed().warned.insert(given->second).second) continue;
    console.err << typed().program() << ": warning: " << given->second << " has no effect "
                << reason << "\n";
  }
}

}  // namespace truss::tool
