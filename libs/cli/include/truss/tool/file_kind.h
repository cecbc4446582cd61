#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"

/// Identifies files that are not bolt files, so that the tools do not report them as corrupt.
namespace truss::tool {

/// Describes a file that was given as a bolt file but has a format that Truss cannot read.
struct OtherFile {
  enum class Packing : std::uint8_t { kNone, kCompressed, kArchive };

  std::string what;  ///< follows the file name: `is compressed with gzip: unpack it first`
  std::string next;  ///< the command line to suggest to the user
  Packing packing = Packing::kNone;
};

/// Describes a bolt file that does not end like a snapshot, such as a copy of `member/snap/db`.
inline constexpr const char* kLacksTrailer =
    "has no SHA-256 trailer: it is either truncated or a plain database file";

/// Identifies the format of the file at `path`. Call it only after opening the file as a bolt file
/// has failed, because it may read the whole file. Returns nullopt if the file cannot be read, or
/// if it is a corrupt bolt file (at least one page is a bolt page, with a supported page size).
std::optional<OtherFile> other_file(FileSystem& fs, const std::string& path);

/// If `error` reports corruption and other_file() identifies the file, replaces the message and the
/// suggestion, and keeps the error code. Otherwise returns `error` unchanged.
Error with_file_kind(FileSystem& fs, const std::string& path, Error error);

}  // namespace truss::tool
