#pragma once

#include <string>
#include <vector>

#include "truss/tool/command.h"

namespace truss::tool {

/// What --version says behind the name: the release, then a line each for commit and etcd's
/// releases.
extern const std::string kToolVersion;

/// A command with the words before its name.
struct Located {
  const Command* command;
  std::string path;  ///< "" for the root

  /// `walctl fsck`
  std::string words() const {
    return path.empty() ? command->name() : path + " " + command->name();
  }
};
/// Returns `root` and every command below it, depth first.
std::vector<Located> all_commands(const Command& root);

/// `DIR`, `[FILE]`, `DIR...`
std::string argument_text(const Argument& argument);
/// `-o, --output FORMAT`
std::string option_text(const Option& option);
/// ` (default x)`, ` (one of a, b)`, or nothing.
std::string option_remarks(const Option& option);
/// `walctl fsck DIR [options]`
std::string synopsis(const Located& located);

}  // namespace truss::tool
