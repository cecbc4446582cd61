#pragma once

#include <string_view>

namespace truss::api {

/// The start of the error message with which a member turns a request away without executing it.
inline constexpr std::string_view kNotServing = "this member is not serving clients";

}  // namespace truss::api
