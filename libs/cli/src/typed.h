#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "truss/tool/console.h"

namespace truss::tool {

/// The running command line, from which next.h builds suggestions.
/// *Thread:* the one that runs the command.
struct Typed {
  std::vector<std::string> words;  ///< the program name, followed by its arguments
  std::vector<std::string> flags;  ///< the Boolean flags that the command accepts: `--force`, …
  std::string help;                ///< the command that prints its help: `walctl fsck --help`
  /// Maps every long name of each given option to the spelling that the user typed.
  std::map<std::string, std::string> given{};
  std::set<std::string> warned{};    ///< the options that were reported to have no effect
  const Console* console = nullptr;  ///< set while the command runs; tables fit its width
};
/// Returns the single instance; a process has only one command line.
Typed& typed();

}  // namespace truss::tool
