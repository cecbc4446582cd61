#pragma once

#include <string_view>

#include "truss/common/error.h"

namespace truss::api {

/// A request for a status view that has presented credentials.
struct ViewLogin {
  std::string_view path;  ///< `/ui` or `/top`
  std::string_view user;  ///< the name that was presented; empty for an invalid token
  std::string_view certificate;
  std::string_view address;
  std::string_view user_agent;
  Code result = Code::kOk;
  std::string_view error;  ///< contains no password or token
};

}  // namespace truss::api
