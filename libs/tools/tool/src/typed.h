#pragma once

#include <string>
#include <vector>

namespace truss::tool {

/// What is being run, for next.h. *Thread:* the one that runs the command.
struct Typed {
  std::vector<std::string> words;  ///< the program's name first
  std::vector<std::string> flags;  ///< `--force`, …: those that the command understands
  std::string help;                ///< `walctl fsck --help`
};
/// One command at a time, as the process has one command line.
Typed& typed();

}  // namespace truss::tool
