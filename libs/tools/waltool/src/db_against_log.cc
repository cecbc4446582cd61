#include "db_against_log.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "changes.h"
#include "number.h"
#include "truss/schema/buckets.h"
#include "truss/schema/meta.h"
#include "truss/waltool/belonging.h"

namespace truss::waltool {
namespace {

/// So many entries and revisions are laid side by side.
constexpr std::uint64_t kCompared = 256;

/// The end of a db's history.
struct NewestWrites {
  std::int64_t revision = 1;
  std::vector<StoredWrite> writes;  ///< one of each revision without a hole, the newest first

  bool all() const { return static_cast<std::int64_t>(writes.size()) == revision - 1; }
};

Result<NewestWrites> newest_writes(const bolt::Bucket& keys, const schema::Meta& meta) {
  NewestWrites out;
  out.revision = std::max(
      {out.revision, meta.scheduled_compact.value_or(0), meta.finished_compact.value_or(0)});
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

/// Goes back through the changes, and keeps every way in which they may have made the writes.
struct Alignment {
  /// \param any_end  the db may end with any of the changes, not only with the last
  Alignment(std::span<const LoggedChange> changes, const NewestWrites& db, bool any_end) {
    const std::size_t count = db.writes.size();
    std::vector<std::size_t> next;
    for (auto change = changes.rbegin(); change != changes.rend() && !made.empty(); ++change) {
      if (made.back() == count && !db.all()) return;  // nothing is known of earlier ones
      next.clear();
      for (const std::size_t n : made) {
        const bool idle = !change->sure || (any_end && n == 0);
        if (idle && (next.empty() || next.back() != n)) next.push_back(n);
        if (n < count && change->may_have_made(db.writes[n])) next.push_back(n + 1);
      }
      made.swap(next);
      stuck_at = change->index;
    }
  }
  std::size_t most() const { return made.empty() ? 0 : made.back(); }

  std::vector<std::size_t> made = {0};  ///< how many of the newest writes, ascending; empty: no way
  raft::Index stuck_at{};               ///< if so
};

/// If none of the changes made a revision, each met the keys as the db has them now. Gives a
/// transaction that speaks against that: its guard holds for these keys, or it is one of many that
/// expect versions of them. A client may remember an old one, but then reads again and succeeds.
Result<const LoggedChange*> unanswered_guard(const bolt::Bucket& keys,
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

struct Fitting {
  FileSystem& fs;
  const DataDir& dir;
  const Evidence& evidence;
  bolt::Tx& tx;
  const bolt::Bucket& keys;
  const NewestWrites& db;
  const raft::Index applied;

  Result<LogFit> run() const {
    const raft::Index floor = superseded_through(evidence);
    if (applied <= founded_through(evidence)) return as_restored();
    if (applied <= floor) return LogFit();
    const raft::Index near(applied.value() - std::min(applied.value(), kCompared));
    TRUSS_ASSIGN(LoggedChanges log,
                 read_changes(fs, dir, tx, applied, std::max(floor, near), applied));
    if (log.through != applied) return LogFit();  // what is wrong with the log is said by itself
    const bool more = log.after > floor && log.after >= evidence.entries.first();
    if (more && !db.writes.empty() && Alignment(log.changes, db, false).most() == 0) {
      TRUSS_ASSIGN(LoggedChanges all, read_changes(fs, dir, tx, raft::Index(1), floor, applied));
      if (all.through == applied) log = std::move(all);
    }
    return judge_changes(log);
  }

  /// A member notes its client URLs in the db when it starts; a restore writes none.
  bool has_served() const {
    return std::ranges::any_of(evidence.db->addresses, [](const auto& member) {
      return !member.second.client_url.empty();
    });
  }

  /// A db that has applied nothing since a restore can't hold what later entries write.
  Result<LogFit> as_restored() const {
    if (evidence.state.commit <= applied) return LogFit();
    TRUSS_ASSIGN(const LoggedChanges later,
                 read_changes(fs, dir, tx, applied, applied, evidence.state.commit));
    const auto made = std::span(db.writes).first(Alignment(later.changes, db, true).most());
    // Deleting again what is gone, as the end of any lease may, shows nothing.
    if (!std::ranges::all_of(made, &StoredWrite::tombstone))
      return LogFit{"it is freshly restored, and already holds what the entries behind " +
                    number(applied) + " write: a start would apply them a second time"};
    if (later.changes.empty() || has_served()) return LogFit{.unproved = !later.changes.empty()};
    return LogFit{
        "it is freshly restored, and the log has writes of a member that ran: unless that ended "
        "right after its first start on this db, a start would apply them to other keys"};
  }

  /// A cluster that began empty has no revision but those that its entries made.
  bool accounts_for_all(const LoggedChanges& log, const Alignment& found) const {
    if (log.after > raft::Index(0) || founded_through(evidence) > raft::Index(0)) return true;
    return found.most() == db.writes.size() &&
           db.revision - 1 <= static_cast<std::int64_t>(log.changes.size());
  }

  Result<LogFit> judge_changes(const LoggedChanges& log) const {
    const std::string revision = "revision " + std::to_string(db.revision);
    const Alignment found(log.changes, db, false);
    if (found.made.empty()) {
      const std::string lacks =
          "it has applied entry " + number(found.stuck_at) + ", whose put is not in it";
      const Alignment earlier(log.changes, db, true);
      if (db.revision > 1 && (earlier.most() == 0 || !accounts_for_all(log, earlier)))
        return LogFit{lacks + ", and has other writes instead"};
      return fail(Code::kCorruption, lacks + ": what came after " + revision + " is missing");
    }
    if (!accounts_for_all(log, found))
      return LogFit{
          "it has " + revision + " at entry " + number(applied) +
          ", which the entries up to there can't have made, as after a restore beside an old log"};
    if (found.most() > 0 || db.writes.empty()) return LogFit();
    TRUSS_ASSIGN(const LoggedChange* unanswered, unanswered_guard(keys, log.changes));
    if (unanswered == nullptr) return LogFit{.unproved = !log.changes.empty()};
    return LogFit{"no entry made its " + revision + ", and entry " + number(unanswered->index) +
                  " met other keys than it has"};
  }
};

}  // namespace

Result<LogFit> hold_against_log(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                bolt::Tx& tx) {
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
  TRUSS_ASSIGN(const auto keys, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  if (!keys || meta.consistent_index == 0) return LogFit();
  TRUSS_ASSIGN(const NewestWrites db, newest_writes(*keys, meta));
  return Fitting{fs, dir, evidence, tx, *keys, db, raft::Index(meta.consistent_index)}.run();
}

}  // namespace truss::waltool
