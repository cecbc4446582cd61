#pragma once

#include <string>
#include <string_view>

/// Chooses the names by which suggested commands and help texts call snapctl and boltctl. The
/// packages snapd and bolt have programs with the same names, which a suggestion must never start.
namespace truss::tool {

/// Looks up Truss's programs as the user's shell would. An empty value changes no name.
struct ProgramNames {
  std::string own_directory;  ///< the directory of the running program
  std::string search_path;    ///< the value of PATH

  /// Returns the word that starts Truss's program `name`: the name itself, `truss-NAME`, or a path
  /// if PATH has only another package's program. Only snapctl and boltctl are ever changed.
  std::string command(const std::string& name) const;
  /// Returns the lookup for a command after `sudo`, which does not search the user's PATH.
  ProgramNames under_sudo() const { return {own_directory, search_path.empty() ? "" : "/usr/bin"}; }

  /// Applies command() to the program names in a text that contains no input from the user.
  std::string in_text(std::string_view text) const;
  /// Applies command() only after a backquote, so that the file names in `message` stay unchanged.
  std::string in_message(std::string_view message) const;
};

/// Reads the location of this process and its PATH.
ProgramNames system_program_names();

/// Returns the instance that suggestions use. It is empty until system_console() sets it, before
/// the program starts any thread.
ProgramNames& program_names();

}  // namespace truss::tool
