#pragma once

#include <string>

#include "history/history.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/value_check.h"

namespace truss::waltool {

/// The result of comparing a database with its WAL. See Examination.
struct DbComparison {
  std::string mismatch{};
  bool no_common_write = false;  ///< the WAL has changes, but the database shows none of them
  std::string missing{};         ///< describes revisions that the database should have, but lacks
  std::string wrong{};  ///< a difference that cannot tell a corrupt database from a foreign one
};

/// Compares the database's newest revisions with the last entries that it has applied. Does no I/O.
DbComparison compare_with_log(const history::History& past, const Evidence& evidence);

/// Works like the public compare_values(), on the History that was read from `dir`.
Result<ValueCheck> compare_values(FileSystem& fs, const DataDir& dir, const history::History& past);

}  // namespace truss::waltool
