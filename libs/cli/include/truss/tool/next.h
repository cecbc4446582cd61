#pragma once

#include <string>
#include <vector>

#include "truss/common/error.h"

/// Builds the `next:` line, which suggests a command after a rejected operation or a failed check.
namespace truss::tool {

/// Joins `words` into a shell command line, with quotes where the shell needs them. The first of
/// several words is the program, which is named as program_names.h describes.
std::string command_line(const std::vector<std::string>& words);

/// Returns command_line(words) as the suggestion of an error, which is empty if `words` is empty.
/// Only Error::suggestion becomes a `next:` line: the same letters in a message remain text.
Suggestion suggest(const std::vector<std::string>& words);
/// Gives `error` the suggestion, unless it has one. The code nearest to a failure knows it best.
void add_suggestion(Error& error, Suggestion suggestion);
/// Returns a line break and the `next:` line, for output. Returns an empty string if `suggestion`
/// is empty.
std::string next_line(const Suggestion& suggestion);

/// Returns the message of `error`, with the programs named as program_names.h describes.
std::string message_of(const Error& error);

/// Returns the command line that the user typed, without passwords and with `more` added. An option
/// in `more` replaces the typed occurrences of that option. The result is empty outside run_tool().
std::vector<std::string> typed_with(const std::vector<std::string>& more);
/// Returns suggest(typed_with(more)). The result is empty if the running command does not accept
/// the option that `more` starts with, or if the user has typed `more` already.
Suggestion retry_with(const std::vector<std::string>& more);

/// Returns `words` followed by those of the options `names` (such as `--cert,--key`) that the user
/// typed, without passwords.
std::vector<std::string> with_typed(std::vector<std::string> words, const std::string& names);
/// Calls with_typed() for the TLS settings, the user and the timeouts of a connection to a member.
std::vector<std::string> with_connection(std::vector<std::string> words);

/// Returns the suggestion that `error` carries. If it has none and file permissions were denied,
/// returns the same command with sudo. Otherwise returns an empty string.
std::string next_after(const Error& error);
/// Returns a suggestion that stops the process that has locked `path`. Use it only in commands that
/// modify the file: a read never justifies stopping a member.
Suggestion suggest_stop(const std::string& path);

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
