#pragma once

#include <string>
#include <vector>

namespace truss::tool {

/// The running command line, from which next.h builds suggestions.
/// *Thread:* the one that runs the command.
struct Typed {
  std::vector<std::string> words;  ///< the program name, followed by its arguments
  std::vector<std::string> flags;  ///< the Boolean flags that the command accepts: `--force`, …
  std::string help;                ///< the command that prints its help: `walctl fsck --help`
};
/// Returns the single instance; a process has only one command line.
Typed& typed();

}  // namespace truss::tool
