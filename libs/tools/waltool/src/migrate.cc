#include "truss/waltool/migrate.h"

#include <utility>

#include "number.h"
#include "truss/cluster/release.h"
#include "truss/common/json_writer.h"
#include "truss/common/parse_number.h"
#include "truss/tool/next.h"
#include "truss/waltool/operation.h"
#include "truss/waltool/repair.h"

namespace truss::waltool {
namespace {

// The first release that keeps its storage version in the db.
constexpr unsigned kFirstStored = 6;

Result<unsigned> stored_minor(const schema::Summary& db) {
  const std::string text = db.meta.storage_version.value_or("");  // 3.6.0
  if (text.empty()) return db.meta.term != 0 && db.meta.conf_state ? 5U : 4U;
  const auto minor =
      text.starts_with("3.") ? leading_number<unsigned>(text.substr(2)) : std::nullopt;
  if (!minor)
    return fail(Code::kCorruption,
                "the database has an invalid storage version: " + truss::quoted(text));
  return *minor;
}

/// The first entry that only 3.6 and later know, behind the newest snapshot.
Result<raft::Index> first_too_new(FileSystem& fs, const Evidence& evidence) {
  raft::Index snapshot{};
  for (const SnapFacts& snap : evidence.snaps)
    if (snap.readable) snapshot = std::max(snapshot, snap.mark.index);
  return find_entry(fs, evidence.paths, snapshot, [](const LogEntry& entry) {
    return decode_operation(entry.type, entry.data).name == "downgrade_version_test";
  });
}

constexpr const char* kTakeSnapshot =
    ": run the member's present release once with --snapshot-count=1, and write a few keys";

/// A release exits on a higher cluster version in the database, in the snapshot from which it
/// starts, or in any entry after that snapshot.
std::string version_obstacle(unsigned minor, const Evidence& e) {
  const auto is_newer = [minor](const std::string& text) {
    const auto version = cluster::parse_version(text);
    return version && std::cmp_greater(version->minor, minor);
  };
  const raft::SnapshotMark start =
      start_of(e, minor >= 7 ? Bootstrap::kRecords : Bootstrap::kSnapFiles).snapshot;
  const auto snap = std::ranges::find(e.snaps, start, &SnapFacts::mark);
  std::string agreed = e.db->membership.cluster_version;
  bool replayed = is_newer(agreed) || (snap != e.snaps.end() && is_newer(snap->version));
  raft::Index agreed_at = e.applied();
  for (const auto& [version, index] : e.versions) {
    replayed = replayed || (index > start.index && is_newer(version));
    if (index > agreed_at) std::tie(agreed, agreed_at) = std::tie(version, index);
  }
  if (is_newer(agreed)) {
    return "the cluster version is " + printable(agreed) +
           ": start the cluster and lower its version with `etcdctl downgrade enable`, one release "
           "at a time; see docs/guides/upgrade.md";
  }
  return replayed ? std::string("no snapshot covers the downgrade yet") + kTakeSnapshot : "";
}

std::string obstacle_to(unsigned minor, const Evidence& e) {
  const std::string release = "3." + std::to_string(minor);
  if (std::string why = version_obstacle(minor, e); !why.empty()) return why;
  if (start_of(e, bootstrap_of(e)).received_db)
    return std::string("a received snapshot is about to replace the database") + kTakeSnapshot;
  recovery::StoredFiles after = static_cast<const recovery::StoredFiles&>(e);
  after.db->meta.storage_version.reset();
  if (const std::string why = release_refusal(after, release); !why.empty())
    return why + kTakeSnapshot;
  const raft::Index v2 = unreadable_v2_request(after, release);
  if (v2 == raft::Index()) return {};
  return "WAL entry " + number(v2) +
         " is a v2 API request: run release 3.5 once with --snapshot-count=1, and write a few keys";
}

}  // namespace

Result<Migration> plan_migration(FileSystem& fs, const Evidence& evidence, unsigned to_minor) {
  if (!evidence.db)
    return fail(
        Code::kFailedPrecondition,
        evidence.db_lost()
            ? "cannot read the database: " + evidence.database.error
            : "the data directory has no database yet: start the member once with the "
              "release that wrote the WAL",
        evidence.db_lost() ? Suggestion() : tool::suggest({"walctl", "info", evidence.paths.wal}));
  Migration out{.to_minor = to_minor};
  TRUSS_ASSIGN(out.from_minor, stored_minor(*evidence.db));
  if (out.from_minor < kFirstStored - 1 && to_minor >= kFirstStored) {
    return fail(Code::kFailedPrecondition,
                "the database is still in the etcd 3.4 format: run the member with etcd 3.5 once "
                "before you migrate it",
                tool::suggest(tool::typed_with({"--target-version", "3.5"})));
  }
  out.obstacle = obstacle_to(to_minor, evidence);
  if (out.obstacle.empty() && to_minor < kFirstStored) {
    TRUSS_ASSIGN(const raft::Index too_new, first_too_new(fs, evidence));
    if (too_new > raft::Index())
      out.obstacle = "it cannot read WAL entry " + number(too_new) + kTakeSnapshot;
  }
  return out;
}

Result<> migrate(const Services& env, const DataDir& dir, const Migration& migration) {
  TRUSS_ASSIGN(const LogLock lock, LogLock::take(env.fs, dir));
  TRUSS_ASSIGN(OpenDb db, OpenDb::edit(env.fs, dir.db, &env.process));
  TRUSS_ASSIGN(bolt::Bucket meta, db.make(BucketId::kMeta));
  const std::string version = "3." + std::to_string(migration.to_minor) + ".0";
  TRUSS_TRY(migration.to_minor < kFirstStored ? meta.remove(schema::kStorageVersionKey)
                                              : meta.put(schema::kStorageVersionKey, version));
  return db.tx.commit();
}

}  // namespace truss::waltool
