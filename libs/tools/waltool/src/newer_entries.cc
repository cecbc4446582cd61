#include "request.h"
#include "truss/datadir/data_dir.h"
#include "truss/wal/scan.h"
#include "truss/wal/sync_record.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/wal_tail.h"

namespace truss::waltool {
namespace {

/// Returns a warning if the WAL has a write after `applied`, or else an empty string. Other entries
/// are ignored, because etcd 3.4 does not store their index in the database.
std::string warning_of_newer_writes(FileSystem& fs, const std::string& wal_dir,
                                    raft::Index applied) {
  auto names = wal::inspect::segments_of(fs, wal_dir);
  if (!names) return {};
  while (names->size() > 1 && (*names)[1].first_index <= applied) names->erase(names->begin());
  raft::Index first;  // the index of the first write after `applied`, or 0
  (void)each_entry_of(fs, {.wal = wal_dir}, *names, [&](const LogEntry& entry) {
    if (entry.index > applied && entry.type == raft::EntryType::kNormal &&
        may_write_keys(decode_request(entry.data)))
      first = entry.index;
    return first == raft::Index();
  });
  if (first == raft::Index()) return {};
  return "the database lacks the log entries from " + std::to_string(first.value()) +
         " on, which are only in the member's WAL and may be acknowledged writes";
}

}  // namespace

std::string warning_of_newer_entries(FileSystem& fs, const std::string& db, std::uint64_t applied) {
  datadir::DataDir member = datadir::find(fs, db);
  if (member.db != db) return {};
  member.wal = separate_wal_dir(fs, db, member.wal);
  // Truss's sync record is older than a database that another program wrote last, and may describe
  // another history. The WAL itself must then be read, as it must without that record.
  const auto synced = member.wal.empty() ? std::nullopt : wal::read_sync_record(fs, member.wal);
  if (read_db(fs, db).value_or(schema::Summary()).foreign || (!member.wal.empty() && !synced))
    return member.wal.empty() ? "" : warning_of_newer_writes(fs, member.wal, raft::Index(applied));
  if (synced && applied < synced->log.last_index.value()) {
    return "the database lacks the last " +
           std::to_string(synced->log.last_index.value() - applied) +
           " log entries, which are only in the member's WAL and may be acknowledged writes";
  }
  // Only the Truss releases that commit the database infrequently write the WAL location file.
  const bool commits_rarely = exists(fs, member.wal_location());
  if (!member.wal.empty() || !commits_rarely) return {};
  return "the member's WAL is not in its data directory; if the member was not stopped cleanly, "
         "the database can lack the last acknowledged writes";
}

bool lacks_wal(FileSystem& fs, const std::string& path) {
  if (!fs.stat(path).value_or(FileInfo()).directory) return false;
  const auto where = locate(fs, path, "");
  return !where && where.error().code == Code::kNotFound;
}

Result<> check_wal_applies(FileSystem& fs, const std::string& dir) {
  if (lacks_wal(fs, dir)) {
    return fail(Code::kFailedPrecondition,
                "the directory has no WAL, so acknowledged writes may be missing");
  }
  const auto tail = read_tail(fs, dir, "");
  const std::string problem = tail ? tail->plan.problem : tail.error().message;
  if (problem.empty()) return {};
  const bool is_corrupt = tail ? tail->evidence.db_lost() : tail.error().code == Code::kCorruption;
  return fail(is_corrupt ? Code::kCorruption : Code::kFailedPrecondition,
              "cannot apply the WAL, so acknowledged writes may be missing: " + problem);
}

}  // namespace truss::waltool
