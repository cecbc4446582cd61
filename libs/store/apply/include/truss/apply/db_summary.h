#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/schema/summary.h"

namespace truss::apply {

using DbSummary = schema::Summary;

/// Reads the summary without changing the file.
/// \param txid  the transaction whose root to read, or 0 for the newest
/// Errors: kUnavailable if another process holds the file; kCorruption; I/O.
Result<DbSummary> read_db_summary(FileSystem& files, const std::string& path,
                                  std::uint64_t txid = 0);
/// Adds advice to the error for a database that another process has locked. Other errors are
/// returned unchanged.
Error explain_lock(const std::string& path, Error error);

}  // namespace truss::apply
