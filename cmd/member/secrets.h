#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/common/log.h"

/// Protects passwords, keys and data from other users of the machine.
namespace truss::member {

/// Prevents a crash from writing memory to a core file, unless GOTRACEBACK=crash is set, as in
/// etcd. Call it before starting any thread.
void forbid_cores();

/// Logs etcd's warning if `dir` exists and other users can access it.
void warn_if_open(FileSystem& files, const std::string& dir, Logger& logger);

}  // namespace truss::member
