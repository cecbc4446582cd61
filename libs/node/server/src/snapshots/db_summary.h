#pragma once

#include <string>

#include "truss/common/file_system.h"
#include "truss/schema/membership.h"
#include "truss/schema/meta.h"

namespace truss::server {

/// What the db file says about itself, read without changing it.
struct DbSummary {
  schema::Meta meta;
  schema::Membership membership;
};
/// \param txid  of the root to read; 0: the newest
/// Errors: kUnavailable if another process holds the file; kCorruption; I/O.
Result<DbSummary> read_db_summary(FileSystem& files, const std::string& path,
                                  std::uint64_t txid = 0);
/// What to say of a db that another process has locked; any other error as it is.
Error explain_lock(const std::string& path, Error error);

}  // namespace truss::server
