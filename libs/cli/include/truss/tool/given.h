#pragma once

#include <string>
#include <vector>

/// How the user spelled the running command line. *Thread:* the one that runs the command.
namespace truss::tool {

struct GivenValue {
  std::string spelling;  ///< such as `--to`
  std::string value;
};

/// Returns each occurrence of an option that takes a value and has no short name, in order. `name`
/// is the option's documented name, such as `--endpoints`.
std::vector<GivenValue> given_values(const std::string& name);

/// Returns the name or the alias by which the user chose the subcommand, or an empty string.
std::string given_command();

}  // namespace truss::tool
