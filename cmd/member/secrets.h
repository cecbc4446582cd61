#pragma once

#include <span>
#include <string>

#include "truss/common/file_system.h"
#include "truss/common/log.h"

/// Keeps passwords, keys and data from the other users of the machine.
namespace truss::member {

/// Overwrites the passwords among the program's arguments with stars, where `ps`, /debug/vars and
/// /debug/pprof/cmdline find them. Copy the arguments first.
void hide_passwords(std::span<char*> arguments);

/// Sees that a crash writes no memory to a core file, unless GOTRACEBACK=crash asks for one, as it
/// does of etcd. Before the first thread.
void forbid_cores();

/// Warns, as etcd does, of a directory that is there already and open to others.
void warn_if_open(FileSystem& files, const std::string& dir, Logger& logger);

}  // namespace truss::member
