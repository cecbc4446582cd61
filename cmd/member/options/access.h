#pragma once

#include "options.h"

namespace truss::member {

/// Sets the access control options: CORS origins, allowed hosts, password hashing and tokens.
void set_access(Settings& settings, Options& out);

}  // namespace truss::member
