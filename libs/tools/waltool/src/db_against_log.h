#pragma once

#include <string>

#include "truss/bolt/bolt.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {

/// The result of comparing a database with its WAL. See Examination.
struct DbComparison {
  std::string mismatch{};
  bool no_common_write = false;  ///< the WAL has changes, but the database shows none of them
  std::string missing{};         ///< describes revisions that the database should have, but lacks
  std::string wrong{};  ///< a difference that cannot tell a corrupt database from a foreign one
};

/// Compares the database's newest revisions with the last entries that it has applied. Normally
/// reads only the segment that holds those entries. Reads the whole WAL if none of them created
/// the newest revision.
/// *Errors:* kCorruption; I/O.
Result<DbComparison> compare_with_log(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                      bolt::Tx& tx);

}  // namespace truss::waltool
