#include "truss/waltool/newer_entries.h"

#include "truss/datadir/data_dir.h"
#include "truss/wal/sync_record.h"
#include "truss/waltool/evidence.h"

namespace truss::waltool {

std::string warning_of_newer_entries(FileSystem& fs, const std::string& db, std::uint64_t applied) {
  const datadir::DataDir member = datadir::find(fs, db);
  // The sync record is older than a foreign database, and may describe another history.
  if (member.db != db || read_db(fs, db).value_or(schema::Summary()).foreign) return {};
  const auto synced = member.wal.empty() ? std::nullopt : wal::read_sync_record(fs, member.wal);
  if (synced && applied < synced->log.last_index.value()) {
    return "the database lacks the last " +
           std::to_string(synced->log.last_index.value() - applied) +
           " log entries, which are only in the member's WAL and may be acknowledged writes";
  }
  // Only the releases that commit the database rarely write this file.
  const bool commits_rarely = exists(fs, member.wal_location());
  if (!member.wal.empty() || !commits_rarely) return {};
  return "the member's WAL is not in its data directory; if the member was not stopped cleanly, "
         "the database can lack the last five seconds of acknowledged writes";
}

}  // namespace truss::waltool
