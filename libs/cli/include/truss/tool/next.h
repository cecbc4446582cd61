#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"

/// Builds the `next:` line, which suggests a command after a rejected operation or a failed check.
namespace truss::tool {

/// Joins `words` into a shell command line, with quotes where the shell needs them.
std::string command_line(const std::vector<std::string>& words);

/// Returns the suggestion to append to a message, such as `\nnext: walctl repair /var/lib/etcd`.
/// Returns an empty string if `words` is empty.
std::string next_line(const std::vector<std::string>& words);

/// Returns the command line that the user typed, without passwords and with `more` appended. The
/// result is empty outside run_tool().
std::vector<std::string> typed_with(const std::vector<std::string>& more);

/// Returns the command to suggest after `error`. The first rule that applies wins: the `next:` line
/// in the message; the same command with sudo, if file permissions were denied; the same command
/// with the flag that the message mentions. Returns an empty string if no rule applies.
std::string next_after(const Error& error);
/// Returns a `next:` line that stops the process named by `held by process 1234` in `message`. Use
/// it only in commands that modify the file: a read never justifies stopping a member.
std::string next_line_to_stop(const std::string& message);

/// Returns next_after(error). If that is empty and the error is a rejected operation or corrupt
/// input, returns the command line that prints the current command's help.
std::string next_or_help(const Error& error);

/// Suggests an output path by appending `ending` to `path`, as in `DIR.salvaged`. If `path` is the
/// root of a volume, the result is `DIR/salvaged`, so that the output stays on that volume. If the
/// volume is read-only, the result is a name in the working directory.
std::string beside(std::string path, const std::string& ending);

/// Returns the command that copies a database that is in use. The copy goes to the working
/// directory, because it could fill the member's disk.
std::vector<std::string> copy_in_use_command(const std::string& db);

}  // namespace truss::tool
