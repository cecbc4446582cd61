#pragma once

#include <string>

#include "truss/bolt/bolt.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {

/// What the revisions of a db say of the log beside it; see the same fields of Evidence.
struct LogFit {
  std::string mismatch{};
  bool unproved = false;
};

/// Lays the newest revisions beside the last entries that the db has applied. Reads the segment
/// that has those; the whole log only if none of them made the newest revision.
/// *Errors:* kCorruption if the db is this log's but lacks its last revisions; I/O.
Result<LogFit> hold_against_log(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                bolt::Tx& tx);

}  // namespace truss::waltool
