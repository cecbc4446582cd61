#include "db_against_log.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "changes.h"
#include "number.h"
#include "truss/schema/buckets.h"
#include "truss/schema/meta.h"
#include "truss/waltool/history_match.h"

// Checks that a database belongs to a WAL. Each revision is created by one entry, in log order, so
// the newest revisions must match the last applied entries. The check has three steps:
// 1. newest_writes() reads the first record of each recent revision.
// 2. Alignment matches those records with the changes that the entries request.
// 3. If the entries may all have failed, contradicting_guard() checks whether that is plausible.
// The guard of a change is the mod revision that it requires.
namespace truss::waltool {
namespace {

/// The number of recent entries and revisions to compare.
constexpr std::uint64_t kCompared = 256;

/// The most recent revisions in a database.
struct NewestWrites {
  std::int64_t revision = 1;
  std::vector<StoredWrite> writes;  ///< the first write of each consecutive revision, newest first

  /// Whether `writes` has every revision. An empty database is at revision 1.
  bool all() const { return static_cast<std::int64_t>(writes.size()) == revision - 1; }
};

Result<NewestWrites> newest_writes(const bolt::Bucket& keys, const schema::Meta& meta) {
  NewestWrites out;
  out.revision = std::max(out.revision, meta.compacted().value_or(0));
  TRUSS_ASSIGN(const auto last, keys.cursor().last());
  if (last) {
    TRUSS_ASSIGN(const StoredWrite newest, stored_write(*last));
    out.revision = std::max(out.revision, newest.revision);
  }
  for (std::int64_t at = out.revision; at > 1 && out.writes.size() < kCompared; --at) {
    TRUSS_ASSIGN(auto write, first_write_of(keys, at));
    if (!write) break;
    out.writes.push_back(*std::move(write));
  }
  return out;
}

/// Walks the WAL changes from newest to oldest and tracks every way in which they could have
/// produced the database's newest writes.
struct Alignment {
  /// \param any_end  allow the database to end at any of the changes, not only at the last one
  Alignment(std::span<const LoggedChange> changes, const NewestWrites& db, bool any_end) {
    const std::size_t count = db.writes.size();
    std::vector<std::size_t> next;
    for (auto change = changes.rbegin(); change != changes.rend() && !made.empty(); ++change) {
      if (made.back() == count && !db.all()) return;  // older revisions were not read
      if (any_end && change->discarded) continue;     // It would match the end of any database.
      next.clear();
      for (const std::size_t n : made) {
        // The change may have created no revision, which leaves the count unchanged.
        const bool idle = !change->must_create_revision || (any_end && n == 0);
        if (idle && (next.empty() || next.back() != n)) next.push_back(n);
        if (n < count && change->may_have_made(db.writes[n])) next.push_back(n + 1);
      }
      made.swap(next);
      stuck_at = change->index;
    }
  }
  std::size_t most() const { return made.empty() ? 0 : made.back(); }
  std::string lacking_write() const {
    return "the database has applied entry " + number(stuck_at) +
           " but does not contain the value that the entry wrote";
  }

  /// The possible numbers of matched writes, in ascending order. Empty if no alignment exists.
  std::vector<std::size_t> made = {0};
  raft::Index stuck_at{};  ///< if `made` is empty, the entry that could not be matched
};

/// If none of the changes created a revision, each of them saw the keys as the database has them
/// now. Returns a transaction that contradicts this, or null. A transaction contradicts it if its
/// guard holds for the current keys, or if the transactions expect many different revisions: a
/// client may use a stale revision once, but it then reads the key again and succeeds.
Result<const LoggedChange*> contradicting_guard(const bolt::Bucket& keys,
                                                std::span<const LoggedChange> changes) {
  constexpr std::size_t kManyVersions = 3;
  std::set<std::int64_t> expected;
  std::map<std::string, std::int64_t> changed_at;
  for (const LoggedChange& change : changes) {
    if (!change.guard) continue;
    changed_at[change.guard->key] = 0;
    if (change.guard->revision > 0) expected.insert(change.guard->revision);
    if (expected.size() >= kManyVersions) return &change;
  }
  if (changed_at.empty()) return nullptr;
  bolt::Cursor cursor = keys.cursor();
  TRUSS_ASSIGN(auto record, cursor.first());
  while (record) {
    TRUSS_ASSIGN(const StoredWrite write, stored_write(*record));
    if (const auto at = changed_at.find(write.key); at != changed_at.end())
      at->second = write.tombstone ? 0 : write.revision;
    TRUSS_ASSIGN(record, cursor.next());
  }
  for (const LoggedChange& change : changes) {
    if (change.guard && change.guard->holds(changed_at[change.guard->key])) return &change;
  }
  return nullptr;
}

struct LogComparison {
  FileSystem& fs;
  const DataDir& dir;
  const Evidence& evidence;
  bolt::Tx& tx;
  const bolt::Bucket& keys;
  const NewestWrites& db;
  const raft::Index applied;

  Result<DbComparison> run() const {
    // Entries up to `superseded` were replaced by a leader's snapshot, and may never have been
    // committed. founded_through() is the last bootstrap entry of a restored cluster, and otherwise
    // 0.
    const raft::Index superseded = superseded_through(evidence);
    if (applied <= founded_through(evidence)) return as_restored();
    if (applied <= superseded) return DbComparison();
    const raft::Index near(applied.value() - std::min(applied.value(), kCompared));
    TRUSS_ASSIGN(LoggedChanges log,
                 read_changes(fs, dir, tx, applied, std::max(superseded, near), applied));
    if (log.through != applied) return past_corruption(std::max(superseded, near));
    // If the recent entries explain no revision, and the WAL has older entries, read all of them.
    const bool more = log.after > superseded && log.after >= evidence.entries.first();
    if (more && !db.writes.empty() && Alignment(log.changes, db, false).most() == 0) {
      TRUSS_ASSIGN(LoggedChanges all,
                   read_changes(fs, dir, tx, raft::Index(1), superseded, applied));
      if (all.through == applied) log = std::move(all);
    }
    return check_changes(log);
  }

  /// Checks the applied entries after the WAL's last corruption, which is reported separately. They
  /// may be few, so only a write that the database lacks counts, and it proves no mismatch.
  Result<DbComparison> past_corruption(raft::Index after) const {
    const raft::Index last = std::max(applied, evidence.state.commit);
    for (const IndexRange& corrupt : evidence.entries.not_good({after + 1, last}))
      after = std::max(after, corrupt.last);
    if (after >= applied) return DbComparison();
    TRUSS_ASSIGN(const LoggedChanges log,
                 read_changes_past_corruption(fs, dir, tx, after, applied));
    const Alignment found(log.changes, db, false);
    if (log.through != applied || !found.made.empty()) return DbComparison();
    return DbComparison{.wrong = found.lacking_write()};
  }

  /// Returns true if a member has started on this database. A member stores its client URLs at
  /// startup, whereas a restore stores none.
  bool has_served() const {
    return std::ranges::any_of(evidence.db->membership.members,
                               [](const auto& member) { return !member.client_urls.empty(); });
  }

  /// Checks a database that has applied no entry since it was restored. Such a database must not
  /// contain the writes of later entries.
  Result<DbComparison> as_restored() const {
    if (evidence.state.commit <= applied) return DbComparison();
    TRUSS_ASSIGN(const LoggedChanges later,
                 read_changes(fs, dir, tx, applied, applied, evidence.state.commit));
    const auto made = std::span(db.writes).first(Alignment(later.changes, db, true).most());
    // Matching deletes prove nothing, because any lease revocation could explain them.
    if (!std::ranges::all_of(made, &StoredWrite::tombstone))
      return DbComparison{
          "the database is freshly restored but already contains the writes of the entries after " +
          number(applied) + ", so the member would apply them a second time"};
    if (later.changes.empty() || has_served())
      return DbComparison{.no_common_write = !later.changes.empty()};
    return DbComparison{
        .mismatch =
            "the database is freshly restored but the WAL already has writes. The member would "
            "apply "
            "those writes to the wrong data, unless it wrote them itself during its first start on "
            "this database",
        .no_common_write = true};
  }

  /// Returns false if the cluster started empty but has revisions that its entries cannot explain.
  bool accounts_for_all(const LoggedChanges& log, const Alignment& found) const {
    if (log.after > raft::Index(0) || founded_through(evidence) > raft::Index(0)) return true;
    return found.most() == db.writes.size() &&
           db.revision - 1 <= static_cast<std::int64_t>(log.changes.size());
  }

  Result<DbComparison> check_changes(const LoggedChanges& log) const {
    const std::string revision = "revision " + std::to_string(db.revision);
    const Alignment found(log.changes, db, false);
    if (found.made.empty()) {
      const std::string lacks = found.lacking_write();
      // If the database matches an earlier entry, it belongs to this WAL but has lost its last
      // writes.
      const Alignment earlier(log.changes, db, true);
      if (db.revision > 1 && (earlier.most() == 0 || !accounts_for_all(log, earlier)))
        return DbComparison{lacks + ", and the database contains other writes instead"};
      return DbComparison{.missing = lacks + ": the changes after " + revision + " are missing"};
    }
    if (!accounts_for_all(log, found))
      return DbComparison{
          "the database is at " + revision + " after entry " + number(applied) +
          ", which the WAL's entries cannot have produced; a restored database may have "
          "been combined with an old WAL"};
    if (found.most() > 0 || db.writes.empty()) return DbComparison();
    TRUSS_ASSIGN(const LoggedChange* contradiction, contradicting_guard(keys, log.changes));
    if (contradiction == nullptr) return DbComparison{.no_common_write = !log.changes.empty()};
    return DbComparison{"no WAL entry created the database's " + revision + ", and entry " +
                        number(contradiction->index) +
                        " was applied to data that differs from the data in this database"};
  }
};

}  // namespace

Result<DbComparison> compare_with_log(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                      bolt::Tx& tx) {
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
  TRUSS_ASSIGN(const auto keys, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  if (!keys || meta.consistent_index == 0) return DbComparison();
  TRUSS_ASSIGN(const NewestWrites db, newest_writes(*keys, meta));
  return LogComparison{fs, dir, evidence, tx, *keys, db, raft::Index(meta.consistent_index)}.run();
}

}  // namespace truss::waltool
