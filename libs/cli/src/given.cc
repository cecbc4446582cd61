#include "truss/tool/given.h"

#include "typed.h"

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

}  // namespace truss::tool
