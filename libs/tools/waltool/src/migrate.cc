#include "truss/waltool/migrate.h"

#include <charconv>
#include <utility>

#include "truss/bolt/bolt.h"
#include "truss/cluster/release.h"
#include "truss/schema/buckets.h"
#include "truss/tool/next.h"
#include "truss/waltool/entries.h"
#include "truss/waltool/operation.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {
namespace {

// The first release that keeps its storage version in the db.
constexpr unsigned kFirstStored = 6;

Result<unsigned> stored_minor(const schema::Summary& db) {
  const std::string text = db.meta.storage_version.value_or("");  // 3.6.0
  if (text.empty()) return db.meta.term != 0 && db.meta.conf_state ? 5U : 4U;
  unsigned minor = 0;
  const auto [end, bad] = std::from_chars(text.data() + std::min<std::size_t>(2, text.size()),
                                          text.data() + text.size(), minor);
  if (!text.starts_with("3.") || bad != std::errc())
    return fail(Code::kCorruption,
                "the database has an invalid storage version: " + truss::quoted(text));
  return minor;
}

/// The first entry that only 3.6 and later know, behind the newest snapshot.
Result<raft::Index> first_too_new(FileSystem& fs, const DataDir& dir, const Evidence& evidence) {
  raft::Index snapshot{};
  for (const SnapFacts& snap : evidence.snaps)
    if (snap.readable) snapshot = std::max(snapshot, snap.mark.index);
  raft::Index found{};
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.index <= snapshot || entry.type != raft::EntryType::kNormal) return true;
    if (decode_operation(entry.type, entry.data).name != "downgrade_version_test") return true;
    found = entry.index;
    return false;
  }));
  return found;
}

}  // namespace

Result<Migration> plan_migration(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                 unsigned to_minor) {
  if (!evidence.db)
    return fail(Code::kFailedPrecondition,
                evidence.has_db && !evidence.db_empty
                    ? "cannot read the database: " + evidence.db_error
                    : "the data directory has no database yet: start the member once with the "
                      "release that wrote the WAL" +
                          tool::next_line({"walctl", "info", dir.wal}));
  Migration out{.to_minor = to_minor};
  TRUSS_ASSIGN(out.from_minor, stored_minor(*evidence.db));
  if (out.from_minor < kFirstStored - 1 && to_minor >= kFirstStored) {
    return fail(Code::kFailedPrecondition,
                "the database is still in the etcd 3.4 format: run the member with etcd 3.5 once "
                "before you migrate it" +
                    tool::next_line(tool::typed_with({"--target-version", "3.5"})));
  }
  const std::string& agreed = evidence.db->membership.cluster_version;
  if (const auto version = cluster::parse_version(agreed);
      version && std::cmp_greater(version->minor, to_minor)) {
    out.newer_cluster_version = agreed;
  }
  if (to_minor < kFirstStored) {
    TRUSS_ASSIGN(out.too_new, first_too_new(fs, dir, evidence));
  }
  return out;
}

Result<> migrate(FileSystem& fs, Process& process, const DataDir& dir, const Migration& migration) {
  TRUSS_ASSIGN(const LogLock lock, LogLock::take(fs, dir));
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, dir.db, {.low_memory = true},
                                             [&](std::string_view why) { process.fatal(why); }));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
  TRUSS_ASSIGN(bolt::Bucket meta,
               tx.create_bucket_if_absent(schema::bucket_name(schema::BucketId::kMeta)));
  if (migration.to_minor < kFirstStored) {
    TRUSS_TRY(meta.remove(schema::kStorageVersionKey));
  } else {
    TRUSS_TRY(
        meta.put(schema::kStorageVersionKey, "3." + std::to_string(migration.to_minor) + ".0"));
  }
  return tx.commit();
}

}  // namespace truss::waltool
