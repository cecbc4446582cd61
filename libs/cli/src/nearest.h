#pragma once

#include <string>
#include <vector>

namespace truss::tool {

/// `, did you mean WORD?` with the one of `known` that `word` is a slip of; "" if none is near.
std::string suggestion(const std::string& word, const std::vector<std::string>& known);

}  // namespace truss::tool
