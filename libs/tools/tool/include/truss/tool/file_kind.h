#pragma once

#include <optional>
#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

/// What a file is comes before what is wrong with it.
namespace truss::tool {

/// A file that was taken for a bolt file, and isn't one that can be read here.
struct OtherFile {
  std::string what;  ///< `is compressed with gzip: unpack it first`
  std::string next;  ///< the command line to type
};

/// Tells what the file is instead. Call it once opening has failed: it may read the whole file.
/// Returns nullopt if any page is bolt's, however damaged the rest, or if it can't be read.
std::optional<OtherFile> other_file(FileSystem& fs, const std::string& path);

/// `error`, unless it calls a file corrupt that other_file() knows better; the code stays.
Error with_file_kind(FileSystem& fs, const std::string& path, Error error);

}  // namespace truss::tool
