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
#include "truss/waltool/evidence.h"
#include "truss/waltool/operation.h"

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

/// A summary of the WAL entries after the last gap, which are the only ones that can be replayed.
struct LogSurvey {
  Index first{};
  Index last{};
  bool founded =
      false;  ///< the cluster was restored from a snapshot, whose keys are not in the WAL
  bool auth = false;
  /// Maps the checksum of each put to its entry's index, or to 0 if two puts are identical.
  std::unordered_map<std::uint64_t, Index> puts{};
  std::vector<Index> sure{};  ///< the entries that are plain puts; each created a revision
  ReplayPreconditions before{};
  std::set<std::int64_t> granted{};  ///< the leases granted in these entries or before them
  bool alarm_seen = false;

  void add(const LogEntry& entry) {
    if (first == Index(0) || entry.index != last + 1) *this = LogSurvey{.first = entry.index};
    last = entry.index;
    if (entry.type != raft::EntryType::kNormal) return;
    for (const Touch& touch : decode_operation(entry.type, entry.data).touches) {
      if (touch.kind != OperationKind::kPut) continue;
      const auto [it, fresh] = puts.emplace(put_sum(touch.key, touch.value, touch.lease), last);
      if (!fresh) it->second = Index(0);
      need_lease(touch.lease);
    }
    const LoggedRequest request = decode_request(entry.data);
    if (std::holds_alternative<mvcc::PutRequest>(request)) sure.push_back(last);
    auth |= std::holds_alternative<auth::Request>(request);
    if (const auto* grant = std::get_if<server::LeaseGrantRequest>(&request))
      granted.insert(grant->id);
    if (const auto* revoke = std::get_if<server::LeaseRevokeRequest>(&request))
      need_lease(revoke->id);
    if (const auto* alarm = std::get_if<server::AlarmRequest>(&request)) {
      before.no_space |= !alarm_seen && alarm->action == server::AlarmAction::kDeactivate;
      alarm_seen = true;
    }
  }

  void need_lease(std::int64_t id) {
    if (id != 0 && granted.insert(id).second) before.leases.push_back(id);
  }
  /// Returns true if an entry in (from, to] is a plain put.
  bool puts_within(Index from, Index to) const {
    const auto next = std::ranges::upper_bound(sure, from);
    return next != sure.end() && *next <= to;
  }
};

Result<LogSurvey> survey_log(FileSystem& fs, const DataDir& dir) {
  LogSurvey out;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    out.add(entry);
    return true;
  }));
  return out;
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

Result<> apply_log(FileSystem& fs, const DataDir& dir, const std::string& db, const LogSurvey& log,
                   const Anchor& base) {
  ReplayPreconditions before = log.before;
  if (base.index == Index(0)) before = {};
  TRUSS_ASSIGN(Replay replay, Replay::begin(fs, db, before));
  Result<> done;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.index > base.index && entry.index >= log.first) done = replay.apply(entry);
    return done.has_value();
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

}  // namespace

Result<Refill> refill(FileSystem& fs, const DataDir& dir, const std::string& db) {
  TRUSS_ASSIGN(LogSurvey log, survey_log(fs, dir));
  TRUSS_ASSIGN(const Evidence evidence, gather(fs, dir));
  log.founded = founded_through(evidence) > Index(0);
  TRUSS_ASSIGN(const DbSurvey found, survey_db(fs, db, log));
  const auto base = choose_base(log, found);
  Refill out;
  if (!base) {
    out.why_not = why_no_base(log, found);
    return out;
  }
  if (base->index >= log.last) return out;
  if (base->index + 1 < log.first) {
    out.why_not = "the WAL starts at entry " + number(log.first) +
                  ", but the database ends at entry " + number(base->index);
    return out;
  }
  if (log.auth || found.auth) {
    out.why_not =
        "authentication is in use, and boltctl cannot determine which of the requests in the WAL "
        "were permitted";
    return out;
  }
  const std::string work = db + ".refilled";
  TRUSS_TRY(copy_and_sync(fs, db, work));
  Result<> done = roll_back(fs, work, *base);
  if (done) done = apply_log(fs, dir, work, log, *base);
  auto difference = done ? first_difference(fs, db, work, base->revision)
                         : Result<std::optional<std::int64_t>>(Unexpected(done.error()));
  if (!difference || *difference) {
    (void)fs.remove(work);
    if (!difference) return Unexpected(difference.error());
    out.why_not = "replaying the WAL does not reproduce the database's revision " +
                  std::to_string(**difference);
    return out;
  }
  TRUSS_TRY(fs.rename(work, db));
  out.first = base->index + 1;
  out.last = log.last;
  return out;
}

}  // namespace truss::waltool
