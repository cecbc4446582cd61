#include "truss/apply/db_summary.h"

#include <cerrno>

#include "truss/bolt/bolt.h"

namespace truss::apply {

Error explain_lock(const std::string& path, Error error) {
  if (error.code != Code::kUnavailable) return error;
  return {error.code,
          path + ": locked by another process; stop the member that uses this directory"};
}

Result<DbSummary> read_db_summary(FileSystem& files, const std::string& path, std::uint64_t txid) {
  bolt::Options options;
  options.read_only = true;
  options.txid = txid;
  auto db = bolt::DB::open(files, path, options);
  if (!db && db.error().sys_errno == ENODATA && txid == 0) {
    // An interrupted creation has left either the first transaction or a corrupt file.
    return read_db_summary(files, path, 1);
  }
  if (!db) return Unexpected(explain_lock(path, std::move(db).error()));
  TRUSS_ASSIGN(bolt::Tx tx, (*db)->begin_read());
  return schema::read_summary(tx);
}

}  // namespace truss::apply
