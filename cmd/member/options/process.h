#pragma once

#include "options.h"

namespace truss::member {

/// Sets the options for sockets, threads, memory, disk space and startup.
void set_process(const Settings& settings, Options& out);

}  // namespace truss::member
