#include "truss/waltool/refill.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <unordered_map>

#include "file_copy.h"
#include "number.h"
#include "replay.h"
#include "request.h"
#include "truss/bolt/bolt.h"
#include "truss/common/crc32c.h"
#include "truss/raft/codec.h"
#include "truss/schema/buckets.h"
#include "truss/schema/history.h"
#include "truss/schema/key_value.h"
#include "truss/schema/meta.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"
#include "truss/server/offline_apply.h"
#include "truss/waltool/belonging.h"
#include "truss/waltool/evidence.h"
#include "truss/waltool/operation.h"
#include "truss/waltool/repair.h"

// The WAL stores no revision numbers. A put that appears in both the WAL and the database links an
// entry to its revision. If database records are missing, replay starts at the last such link
// before the gap. The records that the database had after the gap then verify the result.
namespace truss::waltool {
namespace {

using raft::Index;
using schema::bucket_name;
using schema::BucketId;
using schema::RevisionKey;

std::uint64_t put_sum(ByteView key, ByteView value, std::int64_t lease) {
  const std::uint64_t low = crc32c(value, static_cast<std::uint32_t>(lease));
  return std::uint64_t{crc32c(key)} << 32 | low;
}

/// A summary of one run of consecutive, readable WAL entries.
struct LogSurvey {
  Index first{};
  Index last{};
  bool founded =
      false;  ///< the cluster was restored from a snapshot, whose keys are not in the WAL
  bool auth = false;
  /// Maps the checksum of each put to its entry's index, or to 0 if two puts are identical.
  std::unordered_map<std::uint64_t, Index> puts{};
  std::vector<Index> sure{};  ///< the entries that are plain puts; each created a revision

  void add(const LogEntry& entry) {
    if (first == Index(0)) first = entry.index;
    last = entry.index;
    if (entry.type != raft::EntryType::kNormal) return;
    for (const Touch& touch : decode_operation(entry.type, entry.data).touches) {
      if (touch.kind != OperationKind::kPut) continue;
      const auto [it, fresh] = puts.emplace(put_sum(touch.key, touch.value, touch.lease), last);
      if (!fresh) it->second = Index(0);
    }
    const LoggedRequest request = decode_request(entry.data);
    if (std::holds_alternative<mvcc::PutRequest>(request)) sure.push_back(last);
    auth |= std::holds_alternative<auth::Request>(request);
  }

  /// Returns true if an entry in (from, to] is a plain put.
  bool puts_within(Index from, Index to) const {
    const auto next = std::ranges::upper_bound(sure, from);
    return next != sure.end() && *next <= to;
  }
};

/// Returns the newest runs of the entries up to `limit`, in log order. There is at least one.
Result<std::vector<LogSurvey>> survey_log(FileSystem& fs, const DataDir& dir, Index limit) {
  constexpr std::size_t kMaxRuns = 8;  // Each run can cost a copy of the database.
  std::vector<LogSurvey> runs(1);
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.index > limit) return false;
    if (runs.back().last > Index(0) && entry.index != runs.back().last + 1) runs.emplace_back();
    if (runs.size() > kMaxRuns) runs.erase(runs.begin());
    runs.back().add(entry);
    return true;
  }));
  return runs;
}

/// Links an entry to the revision that it created.
struct Anchor {
  Index index{};
  std::int64_t revision = 0;
};

/// A summary of the database, with the points at which it matches the WAL.
struct DbSurvey {
  std::uint64_t consistent_index = 0;
  std::int64_t newest = 0;
  std::int64_t compacted = 0;
  bool auth = false;
  std::optional<std::int64_t> first_missing;
  std::vector<Anchor> anchors;  ///< newest first
};

using Visit = std::function<Result<>(const schema::DecodedRevision&, const bolt::KeyValue&)>;

/// Calls `visit` for each record whose revision is `from` or later.
Result<> each_record(bolt::Tx& tx, std::int64_t from, const Visit& visit) {
  TRUSS_ASSIGN(const auto keys, tx.bucket(bucket_name(BucketId::kKey)));
  if (!keys) return {};
  bolt::Cursor cursor = keys->cursor();
  TRUSS_ASSIGN(auto pair, cursor.seek(RevisionKey({from, 0}).view()));
  while (pair) {
    TRUSS_ASSIGN(const auto at, schema::decode_revision(pair->key));
    TRUSS_TRY(visit(at, *pair));
    TRUSS_ASSIGN(pair, cursor.next());
  }
  return {};
}

/// Returns the anchors whose order agrees with the WAL, newest first. `found` is sorted by
/// revision.
std::vector<Anchor> in_order(const std::vector<Anchor>& found) {
  std::vector<Anchor> out;
  for (auto it = found.rbegin(); it != found.rend(); ++it)
    if (it->index > Index(0) && (out.empty() || it->index < out.back().index)) out.push_back(*it);
  return out;
}

Result<DbSurvey> survey_db(FileSystem& fs, const std::string& path, const LogSurvey& log) {
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, path, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_read());
  DbSurvey out;
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
  out.consistent_index = meta.consistent_index;
  out.compacted = std::max(meta.scheduled_compact.value_or(0), meta.finished_compact.value_or(0));
  TRUSS_ASSIGN(out.auth, schema::read_auth_enabled(tx));
  TRUSS_ASSIGN(const schema::MissingHistory missing, schema::missing_history(tx));
  if (!missing.revisions.empty()) out.first_missing = missing.revisions.front().first;
  std::vector<Anchor> found;
  std::unordered_map<std::uint64_t, std::size_t> met;
  TRUSS_TRY(each_record(tx, 0, [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
    out.newest = at.revision.main;
    if (at.tombstone || pair.value.empty()) return {};
    TRUSS_ASSIGN(const auto kv, schema::decode_key_value(pair.value));
    const std::uint64_t sum = put_sum(kv.key, kv.value, kv.lease);
    const auto put = log.puts.find(sum);
    if (put == log.puts.end() || put->second == Index(0)) return {};
    const auto [it, fresh] = met.emplace(sum, found.size());
    if (!fresh) found[it->second].index = Index(0);  // ambiguous: one of the two predates the WAL
    found.push_back({fresh ? put->second : Index(0), at.revision.main});
    return {};
  }));
  out.anchors = in_order(found);
  // Only the WAL can reveal that records are missing after the newest one.
  const Index newest = out.anchors.empty() ? Index(0) : out.anchors.front().index;
  if (!out.first_missing && log.puts_within(newest, Index(out.consistent_index)))
    out.first_missing = out.newest + 1;
  return out;
}

/// Chooses where replay starts: the database is complete up to and including the returned anchor.
std::optional<Anchor> choose_base(const LogSurvey& log, const DbSurvey& db) {
  if (!db.first_missing && db.consistent_index > 0)
    return Anchor{Index(db.consistent_index), db.newest};
  if (log.first == Index(1) && !log.founded) return Anchor{Index(0), 1};
  for (const Anchor& anchor : db.anchors) {
    const bool before_gap = !db.first_missing || anchor.revision < *db.first_missing;
    if (before_gap && anchor.revision >= db.compacted && anchor.index + 1 >= log.first)
      return anchor;
  }
  return std::nullopt;
}

/// Returns the last entry that the database has applied, or the maximum if it has lost its index.
/// That index can come from an outdated page, so a later record counts too if a replay verifies it.
Index last_applied(const DbSurvey& db) {
  if (db.consistent_index == 0) return Index(UINT64_MAX);
  const bool verified = db.first_missing && !db.anchors.empty();
  return std::max(Index(db.consistent_index), verified ? db.anchors.front().index : Index(0));
}

/// Removes all revisions after `base` from the database and resets its consistent index.
Result<> roll_back(FileSystem& fs, const std::string& path, const Anchor& base) {
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, path, {.low_memory = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
  TRUSS_TRY(schema::create_buckets(tx));
  std::vector<std::string> later;
  TRUSS_TRY(each_record(tx, base.revision + 1, [&](const auto&, const bolt::KeyValue& pair) {
    later.emplace_back(pair.key);
    return Result<>();
  }));
  TRUSS_ASSIGN(auto keys, tx.bucket(bucket_name(BucketId::kKey)));
  for (const std::string& key : later) TRUSS_TRY(keys->remove(key));
  TRUSS_ASSIGN(auto meta, tx.bucket(bucket_name(BucketId::kMeta)));
  TRUSS_TRY(meta->put(schema::kConsistentIndexKey, schema::encode_u64(base.index.value())));
  if (base.index == Index(0)) {
    TRUSS_TRY(meta->remove(schema::kScheduledCompactKey));
    TRUSS_TRY(meta->remove(schema::kFinishedCompactKey));
  }
  return tx.commit();
}

/// Returns the first revision after `revision` at which a record of the database `old` is missing
/// or different in the database `path`. Ignores records that compaction may have removed.
Result<std::optional<std::int64_t>> first_difference(FileSystem& fs, const std::string& old,
                                                     const std::string& path,
                                                     std::int64_t revision) {
  TRUSS_ASSIGN(const auto old_db, bolt::DB::open(fs, old, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx before, old_db->begin_read());
  TRUSS_ASSIGN(const auto new_db, bolt::DB::open(fs, path, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx after, new_db->begin_read());
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(after));
  TRUSS_ASSIGN(const auto keys, after.bucket(bucket_name(BucketId::kKey)));
  const std::int64_t from = std::max(revision, meta.scheduled_compact.value_or(0)) + 1;
  std::optional<std::int64_t> out;
  TRUSS_TRY(each_record(before, from, [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
    if (out) return {};
    TRUSS_ASSIGN(const auto value, keys->get(pair.key));
    if (!value || *value != pair.value) out = at.revision.main;
    return {};
  }));
  return out;
}

/// Returns the leases that the entries after `base` use or revoke, and that must have existed at
/// `base`. The database may have lost them, or have applied their revocation.
Result<std::vector<std::int64_t>> leases_at(FileSystem& fs, const DataDir& dir,
                                            const LogSurvey& log, Index base) {
  std::vector<std::int64_t> existing;
  if (base == Index(0)) return existing;
  std::set<std::int64_t> decided;  // These leases did not exist at `base`, or are listed.
  const auto need = [&](std::int64_t id) {
    if (decided.insert(id).second) existing.push_back(id);
  };
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.type != raft::EntryType::kNormal) return entry.index < log.last;
    const LoggedRequest request = decode_request(entry.data);
    const auto* grant = std::get_if<server::LeaseGrantRequest>(&request);
    const auto* revoke = std::get_if<server::LeaseRevokeRequest>(&request);
    if (entry.index <= base) {
      if (grant) decided.erase(grant->id);
      if (revoke) decided.insert(revoke->id);
    } else {
      if (grant) decided.insert(grant->id);
      if (revoke) need(revoke->id);
      for (const Touch& touch : decode_operation(entry.type, entry.data).touches)
        if (touch.kind == OperationKind::kPut && touch.lease != 0) need(touch.lease);
    }
    return entry.index < log.last;
  }));
  return existing;
}

Result<> apply_log(FileSystem& fs, const DataDir& dir, const std::string& db, const LogSurvey& log,
                   const Anchor& base, Index applied) {
  // Any other base is the start of the log or a put that took effect, so no alarm was active there.
  ReplayPreconditions before{.keeps_alarms = applied > Index(0) && base.index == applied};
  TRUSS_ASSIGN(before.leases, leases_at(fs, dir, log, base.index));
  TRUSS_ASSIGN(Replay replay, Replay::begin(fs, db, before));
  Result<> done;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.index > base.index && entry.index >= log.first) done = replay.apply(entry);
    return done.has_value() && entry.index < log.last;
  }));
  replay.finish();
  return done;
}

std::string why_no_base(const LogSurvey& log, const DbSurvey& db) {
  const std::string gap = "revision " + std::to_string(db.first_missing.value_or(db.newest + 1));
  if (db.first_missing && *db.first_missing <= db.compacted)
    return gap + " is missing and predates the last compaction";
  return gap + " is missing and predates the first WAL entry, " + number(log.first);
}

/// Each step replays into a copy of the database, so a failed step changes nothing.
class Refiller {
 public:
  Refiller(FileSystem& fs, const DataDir& dir, const std::string& db)
      : fs_(fs), dir_(dir), db_(db), copy_(db + ".refilled") {}
  Refiller(const Refiller&) = delete;
  Refiller& operator=(const Refiller&) = delete;
  ~Refiller() { (void)fs_.remove(copy_); }

  /// Takes missing records from a run that unreadable entries follow. Only a later record that the
  /// run reproduces proves that its entries took effect.
  Result<> fill_gaps(LogSurvey log) {
    TRUSS_ASSIGN(const DbSurvey found, survey_db(fs_, db_, log));
    const auto base = choose_base(log, found);
    if (!base || log.auth || found.auth || found.anchors.empty() || !found.first_missing) return {};
    const Anchor end = found.anchors.front();
    if (end.revision <= *found.first_missing) return {};
    log.last = end.index;
    TRUSS_ASSIGN(const auto difference, replay_into_copy(log, found, *base));
    if (difference && *difference <= end.revision) return {};
    return take_records(std::max(base->revision, found.compacted) + 1, end.revision);
  }

  /// Replaces everything from the oldest gap up to the entry `limit`, if the last run reaches back
  /// that far.
  Result<Refill> replay_last_run(LogSurvey log, const DbSurvey& found, Index limit) {
    const auto base = choose_base(log, found);
    if (!base) return Refill{.why_not = why_no_base(log, found)};
    if (base->index >= log.last) return Refill();
    if (base->index + 1 < log.first) {
      return Refill{.why_not = "the WAL lacks entry " + number(log.first - 1) +
                               ", and the database ends at entry " + number(base->index)};
    }
    log.last = std::min(log.last, limit);
    if (base->index >= log.last) return Refill();
    if (log.auth || found.auth) {
      return Refill{.why_not =
                        "authentication is in use, and boltctl cannot determine which of the "
                        "older requests in the WAL were permitted"};
    }
    TRUSS_ASSIGN(const auto difference, replay_into_copy(log, found, *base));
    if (difference) {
      return Refill{.why_not = "replaying the WAL does not reproduce the database's revision " +
                               std::to_string(*difference)};
    }
    TRUSS_TRY(fs_.rename(copy_, db_));
    return Refill{base->index + 1, log.last};
  }

  /// Applies the entries that follow the database, as a member would, and leaves any gaps open.
  Result<> apply_newer(const Evidence& evidence, IndexRange range) {
    TRUSS_ASSIGN(const auto entries, read_entries(fs_, dir_, evidence, range));
    TRUSS_TRY(copy_and_sync(fs_, db_, copy_));
    ThreadRuntime runtime;
    SystemProcess process;
    NullLogger logger;
    TRUSS_TRY(server::apply_offline({runtime, fs_, process, logger, copy_}, entries));
    return fs_.rename(copy_, db_);
  }

 private:
  /// Returns the first revision of the database that the replay has not reproduced.
  Result<std::optional<std::int64_t>> replay_into_copy(const LogSurvey& log, const DbSurvey& found,
                                                       const Anchor& base) {
    TRUSS_TRY(copy_and_sync(fs_, db_, copy_));
    TRUSS_TRY(roll_back(fs_, copy_, base));
    TRUSS_TRY(apply_log(fs_, dir_, copy_, log, base, Index(found.consistent_index)));
    return first_difference(fs_, db_, copy_, base.revision);
  }

  /// Adds the records of the revisions `first` to `last` that only the copy has.
  Result<> take_records(std::int64_t first, std::int64_t last) {
    TRUSS_ASSIGN(const auto copy, bolt::DB::open(fs_, copy_, {.read_only = true}));
    TRUSS_ASSIGN(bolt::Tx from, copy->begin_read());
    TRUSS_ASSIGN(const auto db, bolt::DB::open(fs_, db_, {.low_memory = true}));
    TRUSS_ASSIGN(bolt::Tx to, db->begin_write());
    TRUSS_ASSIGN(bolt::Bucket keys, to.create_bucket_if_absent(bucket_name(BucketId::kKey)));
    TRUSS_TRY(each_record(from, first, [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
      TRUSS_ASSIGN(const auto present, keys.get(pair.key));
      return present || at.revision.main > last ? Result<>() : keys.put(pair.key, pair.value);
    }));
    return to.commit();
  }

  FileSystem& fs_;
  const DataDir& dir_;
  const std::string& db_;
  const std::string copy_;
};

}  // namespace

Result<Refill> refill(FileSystem& fs, const DataDir& dir, const std::string& db,
                      RefillTarget target) {
  TRUSS_ASSIGN(Evidence evidence, gather(fs, dir));
  // A corrupt database of etcd, which has no checksums, can look like one of another history. The
  // WAL in the same data directory is therefore still tried, but a path that was typed is not.
  const std::string own_wal = join_path(dir.member, "wal");
  const bool separate = dir.wal != own_wal;
  if (!examine_db(fs, dir, evidence) || evidence.db_lost()) evidence.db_mismatch.clear();
  evidence.db = read_db(fs, db).value_or(schema::Summary());
  const std::vector<Mismatch> mismatches = mismatches_of(evidence);
  const bool foreign = !mismatches.empty() && mismatches.front().snap.empty();
  if (foreign && separate) {
    return Refill{.why_not = mismatches.front().why + "; to replay this WAL anyway, copy it to " +
                             own_wal + " and omit --wal-dir"};
  }
  const Index applied(evidence.db->meta.consistent_index);
  const Index end = target == RefillTarget::kSameMember ? std::max(evidence.state.commit, applied)
                                                        : Index(UINT64_MAX);
  TRUSS_ASSIGN(std::vector<LogSurvey> runs, survey_log(fs, dir, end));
  Refiller refiller(fs, dir, db);
  for (LogSurvey& run : runs) {
    run.founded = founded_through(evidence) > Index(0);
    if (&run != &runs.back()) TRUSS_TRY(refiller.fill_gaps(std::move(run)));
  }
  TRUSS_ASSIGN(const DbSurvey found, survey_db(fs, db, runs.back()));
  // The entries that a received snapshot has overtaken may never have been committed.
  const Index superseded = superseded_through(evidence);
  const bool overtaken = superseded > last_applied(found) && runs.back().first <= superseded;
  // A member applies the newer entries itself, including the membership changes, alarms and users
  // that a replay skips. It also checks first that they belong to its database.
  const bool only_gaps = overtaken || target == RefillTarget::kSameMember;
  const Index last_entry = runs.back().last;
  TRUSS_ASSIGN(Refill out, refiller.replay_last_run(std::move(runs.back()), found,
                                                    only_gaps ? last_applied(found) : last_entry));
  if (foreign) out.mismatch = mismatches.front().why;
  if (overtaken && out.why_not.empty()) {
    out.why_not = "the database ends at entry " + number(applied) +
                  ", and the member has received a snapshot at entry " + number(superseded) +
                  "; if member/snap has a .snap.db file, salvage that file instead";
  }

  // An old record that stays missing must not cost the newest writes, which only the WAL has.
  const IndexRange newer{applied + 1, evidence.entries.good_through(applied)};
  if (out.why_not.empty() || foreign || only_gaps || applied == Index(0) || newer.last <= applied ||
      superseded > applied) {
    return out;
  }
  TRUSS_TRY(refiller.apply_newer(evidence, newer));
  const bool complete = !found.first_missing && newer.last == last_entry;
  return Refill{newer.first, newer.last, complete ? "" : out.why_not, found.newest};
}

}  // namespace truss::waltool
