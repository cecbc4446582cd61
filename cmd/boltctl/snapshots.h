#pragma once

#include <string>

#include "truss/common/file_system.h"

/// What makes a snapshot of a salvaged db: what the member's log still holds, and a SHA-256.
namespace truss::boltctl {

/// What a member's log gave back to a salvaged db.
struct Refilled {
  std::uint64_t first_entry = 0;  ///< applied again; 0: none
  std::uint64_t last_entry = 0;
  std::string why_not{};  ///< if the log can't give back what is missing
  bool has_log = false;
};

/// Gives `db`, salvaged from `source`, what the log beside that still holds; nothing if there is
/// none.
Result<Refilled> refill(FileSystem& files, const std::string& source, const std::string& db);
/// Puts the SHA-256 behind an image that makes a snapshot of it.
Result<> seal(File& image);

}  // namespace truss::boltctl
