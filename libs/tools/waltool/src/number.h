#pragma once

#include <string>

namespace truss::waltool {

/// An index or term, for messages.
inline std::string number(auto strong) { return std::to_string(strong.value()); }

}  // namespace truss::waltool
