#pragma once

#include <optional>
#include <string>

#include "truss/tool/file_kind.h"

/// Identifies an input that a command cannot use, so that all tools describe it in the same words.
/// Thread: one that may block.
namespace truss::waltool {

/// Describes a backup archive, a Replica's directory or one of its files, and every file that
/// tool::other_file() knows. Returns nullopt for a bolt file, even a corrupt one, for any other
/// directory, and for a path that cannot be read.
std::optional<tool::OtherFile> identify_input(FileSystem& fs, const std::string& path);

/// If `error` says that `path` is corrupt or lacks a member's files, and identify_input() knows
/// better, replaces the message and the suggestion. The error code stays.
Error with_input_kind(FileSystem& fs, const std::string& path, Error error);

/// Fails with `code` and the description of `path` if identify_input() has one.
Result<> reject_other_input(FileSystem& fs, const std::string& path, Code code);

}  // namespace truss::waltool
