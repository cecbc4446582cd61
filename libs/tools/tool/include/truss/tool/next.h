#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"

/// The next command to type: the last line of every refusal and of every bad verdict.
namespace truss::tool {

/// The words as a line for a shell, quoted where they have to be.
std::string command_line(const std::vector<std::string>& words);

/// A line of its own behind a message: `\nnext: walctl repair /var/lib/etcd`. Nothing without
/// words.
std::string next_line(const std::vector<std::string>& words);

/// What the user typed for the command being run, with more words behind it. Empty outside of
/// run_tool().
std::vector<std::string> typed_with(const std::vector<std::string>& more);

/// The next command after an error: what its message says already, or
/// the same command with the flag that the message names, or with sudo where a file is closed to
/// this user. Empty if it has none.
std::string next_after(const Error& error);
/// As next_line(): how to end the process that `held by process 1234` names in `message`. Only for
/// commands that have to change the file: reading is never worth a stop.
std::string next_line_to_stop(const std::string& message);

/// Never empty after a refusal or for corrupt input: where nothing else is known, the help of the
/// command tells its ways.
std::string next_or_help(const Error& error);

/// `DIR.salvaged` beside a directory or file, for a command that makes something of it. Of the top
/// of a volume it is `DIR/salvaged`, which is on that volume; of a read-only one a name in the
/// working directory.
std::string beside(std::string path, const std::string& ending);

}  // namespace truss::tool
