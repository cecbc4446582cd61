#pragma once

#include <string>

#include "truss/common/error.h"
#include "truss/common/file_system.h"
#include "truss/raft/types.h"
#include "truss/waltool/data_dir.h"

namespace truss::waltool {

/// What a member's log gave back to a db.
struct Refill {
  raft::Index first{};  ///< of the entries applied again; 0: none
  raft::Index last{};
  std::string why_not{};  ///< one line, if the db lacks something that the log can't give back
};

/// Applies entries of a member's log to a db that was salvaged from that member's: all behind the
/// last one whose changes the db has whole. Where records are missing, the db is cut back to before
/// them; what it had behind that place must come out of the log just the same, or nothing is done.
/// \param db  a file that nobody else uses; the log itself is only read
/// *Errors:* kCorruption of the db; I/O.
/// *Durability:* the bytes are on disk when it returns, not the name.
Result<Refill> refill(FileSystem& fs, const DataDir& dir, const std::string& db);

}  // namespace truss::waltool
