#include "truss/tool/given.h"

#include <absl/strings/str_split.h>

#include <ostream>

#include "truss/tool/command.h"
#include "typed.h"

// What the user gave on the command line, which typed() holds, and warnings about given options
// that have no effect. `names` is a comma-separated list of options.
namespace truss::tool {

std::vector<GivenValue> given_values(const std::string& name) {
  std::vector<GivenValue> out;
  for (const TypedPart& part : typed().parts) {
    if (part.option != name) continue;
    const std::string& word = part.words.front();
    const std::size_t equals = word.find('=');
    out.push_back({word.substr(0, equals),
                   equals == std::string::npos ? part.words.back() : word.substr(equals + 1)});
  }
  return out;
}

std::string given_command() {
  const std::vector<TypedPart>& parts = typed().parts;
  for (std::size_t i = 1; i < parts.size(); ++i) {
    if (parts[i].option.empty()) return parts[i].words.front();
  }
  return {};
}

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
