#include "wal_replay.h"

#include <algorithm>
#include <map>

#include "history/matching.h"
#include "number.h"
#include "truss/common/file_writes.h"
#include "truss/common/rename_over.h"
#include "truss/schema/key_value.h"
#include "truss/waltool/repair.h"

// Restores the missing records of a salvaged database by applying WAL entries to it. If records are
// missing, replay starts at the last link (history/matching.h) before the gap. The records that the
// database had after the gap then verify the result. WalReplayer::run() has these steps:
// 1. fill_compacted() and fill_gaps() take missing records from the earlier readable ranges.
// 2. If the last readable range holds the whole history, rebuild() replays it on an empty database.
// 3. Otherwise, replay_last_range() rolls the database back to DbScan::start, and replays from
//    there.
// 4. If that fails, the entries that the database has not applied are still applied.
namespace truss::waltool {
namespace {

using history::Link;

/// A summary of one range of consecutive, readable WAL entries.
struct ReadableRange {
  Index first{};
  Index last{};
  bool starts_history = false;  ///< the range can be applied to an empty database
  bool auth_used = false;       ///< an entry switches authentication on or off, or logs a user in
  std::vector<Index> auth_changes{};  ///< the entries that may change users or roles
  std::vector<Index> plain_puts{};    ///< their revisions may be missing from the database

  void add(const LogEntry& entry) {
    last = entry.index;
    const LoggedRequest request = entry.request();
    if (std::holds_alternative<mvcc::PutRequest>(request)) plain_puts.push_back(last);
    const auto* change = std::get_if<auth::Request>(&request);
    if (change == nullptr) return;
    const bool logs_in = std::holds_alternative<auth::AuthenticateRequest>(*change);
    if (!logs_in) auth_changes.push_back(last);
    auth_used |= logs_in || std::holds_alternative<auth::EnableRequest>(*change) ||
                 std::holds_alternative<auth::DisableRequest>(*change);
  }
};

/// Whether one of the ascending `indexes` is in (after, through].
bool any_within(const std::vector<Index>& indexes, Index after, Index through) {
  const auto next = std::ranges::upper_bound(indexes, after);
  return next != indexes.end() && *next <= through;
}

/// Returns the newest readable ranges of the entries up to `limit`, in log order. There is at least
/// one. An entry that a corrupt record may have replaced does not count as readable: `e` calls it
/// unverified or missing, or has dropped it, although its own CRC is valid.
Result<std::vector<ReadableRange>> find_readable_ranges(FileSystem& fs, const Evidence& e,
                                                        Index limit) {
  constexpr std::size_t kMaxRanges = 8;  // Each range can cost a copy of the database.
  std::map<Index, bool> replaced;
  const auto take = [&](const ScannedRecord& scanned) {
    const auto entry = entry_in(scanned.record);
    if (entry && e.good_term(entry->index) == std::nullopt)
      replaced[entry->index] = scanned.trust == Trust::kGood;
  };
  TRUSS_ASSIGN(const auto names, segments_of(fs, e.paths.wal));
  if (!e.faults.empty()) TRUSS_TRY(scan(fs, e.paths.wal, names, {take, [](const Fault&) {}, {}}));
  std::vector<ReadableRange> readable;
  TRUSS_TRY(each_entry(fs, e.paths, [&](const LogEntry& entry) {
    if (entry.index > limit) return false;
    if (replaced.contains(entry.index) && replaced[entry.index]) return true;
    // A cluster that began with a snapshot has keys that are not in the WAL.
    if (readable.empty() || entry.index != readable.back().last + 1)
      readable.push_back(
          {entry.index, {}, entry.index == Index(1) && founded_through(e) == Index(0)});
    if (readable.size() > kMaxRanges) readable.erase(readable.begin());
    readable.back().add(entry);
    return true;
  }));
  if (readable.empty()) readable.emplace_back();
  return readable;
}

/// A summary of the database, with the points at which it matches the readable range `log`.
struct DbScan {
  const ReadableRange& log;
  Index applied{};  ///< the consistent index; 0 if it is lost, or if a replay must replace it
  std::int64_t newest = 0;
  std::int64_t compacted = 0;
  bool auth = false;
  std::optional<std::int64_t> first_missing{};  ///< the first incomplete, uncompacted revision
  std::vector<Link> links{};                    ///< newest first; empty if nothing can be missing

  /// Chooses where replay starts: the database is complete up to and including the returned link.
  std::optional<Link> start() const {
    // In order of preference: the end of a complete database, an empty database, or the newest link
    // before the gap that is neither compacted nor older than the readable range.
    if (!first_missing && applied > Index(0)) return Link{applied, newest};
    if (log.starts_history) return Link{Index(0), 1};
    for (const Link& link : links) {
      const bool before_gap = !first_missing || link.revision < *first_missing;
      if (before_gap && link.revision >= compacted && link.index + 1 >= log.first) return link;
    }
    return std::nullopt;
  }

  /// Explains why start() has returned nullopt.
  std::string why_no_start() const {
    const std::string gap = "revision " + std::to_string(first_missing.value_or(newest + 1));
    if (first_missing && *first_missing <= compacted)
      return gap + " is missing and predates the last compaction";
    return gap + " is missing and predates the first WAL entry, " + number(log.first);
  }

  /// Returns the last entry that the database has applied, or the maximum if it has lost its index.
  /// The consistent index can come from an outdated page. If a replay will verify the records, the
  /// newest linked entry is therefore used when it is later.
  Index last_applied() const {
    if (applied == Index(0)) return Index(UINT64_MAX);
    return std::max(applied, first_missing && !links.empty() ? links.front().index : Index(0));
  }

  /// Whether a replay of the entries (after, last] makes the original permission decisions. That
  /// holds if authentication was never used, or if the stored users are unchanged since `after`.
  /// `trusts_users` means that their buckets are intact and belong to this WAL.
  bool knows_permissions(Index after, Index last, bool trusts_users) const {
    if (!auth && !log.auth_used) return applied > Index(0) || log.auth_changes.empty();
    return trusts_users && applied > Index(0) && after <= applied && last >= applied &&
           !any_within(log.auth_changes, after, applied);
  }
};

Result<DbScan> scan_db(FileSystem& fs, const DataDir& dir, const ReadableRange& log,
                       const SalvageLosses& losses) {
  TRUSS_ASSIGN(OpenDb db, OpenDb::read(fs, dir.db));
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(db.tx));
  DbScan out{.log = log,
             .applied = Index(meta.consistent_index),
             .compacted = meta.compacted().value_or(0)};
  TRUSS_ASSIGN(out.auth, schema::read_auth_enabled(db.tx));
  TRUSS_ASSIGN(out.newest, db.last_revision());
  TRUSS_ASSIGN(const auto missing, schema::missing_revisions(db.tx));
  if (!missing.empty()) out.first_missing = missing.front().first;
  const bool may_replay = out.first_missing || !losses.revisions.empty() || losses.guessed_root ||
                          out.applied == Index(0) ||
                          any_within(log.plain_puts, Index(0), out.applied);
  if (may_replay && log.first > Index(0)) {
    TRUSS_ASSIGN(const auto past, history::read_history(fs, dir, IndexRange{log.first, log.last}));
    out.links = history::unique_links(past);
  }
  for (const auto& [first, last] : losses.revisions) {
    const std::int64_t from = std::max(first, out.compacted + 1);
    if (from <= std::min(last, out.newest))
      out.first_missing = std::min(from, out.first_missing.value_or(from));
  }
  // Only the WAL can reveal that records are missing after the newest one.
  const Index newest = out.links.empty() ? Index(0) : out.links.front().index;
  if (!out.first_missing && any_within(log.plain_puts, newest, out.applied))
    out.first_missing = out.newest + 1;
  // A replay from an outdated index would apply entries a second time.
  if (losses.guessed_root && (log.starts_history || newest > out.applied)) out.applied = Index(0);
  return out;
}

/// Returns the leases that the entries after `replay_start` use or revoke, and that must have
/// existed at `replay_start`. The database may have lost them, or have applied their revocation.
/// After the entry `until`, a lease that the database lacks does not exist.
Result<std::vector<std::int64_t>> leases_at(FileSystem& fs, const DataDir& dir, Index replay_start,
                                            Index until, bool lacks_leases) {
  std::vector<std::int64_t> existing;
  if (replay_start == Index(0) || until <= replay_start) return existing;
  std::set<std::int64_t> decided;  // absent at `replay_start`, or already in `existing`
  const auto need = [&](std::int64_t id) {
    if (decided.insert(id).second) existing.push_back(id);
  };
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    const LoggedRequest request = entry.request();
    const auto* grant = std::get_if<apply::LeaseGrantRequest>(&request);
    const auto* revoke = std::get_if<apply::LeaseRevokeRequest>(&request);
    if (entry.index <= replay_start) {
      if (grant) decided.erase(grant->id);
      if (revoke) decided.insert(revoke->id);
    } else {
      if (grant) decided.insert(grant->id);
      if (revoke) need(revoke->id);
      for (const Touch& touch : decode_operation(entry.type, entry.data).touches)
        if (lacks_leases && touch.lease != 0) need(touch.lease);
    }
    return entry.index < until;
  }));
  return existing;
}

/// A record of the bucket `key`.
struct StoredPut {
  std::string revision;
  std::string value;
  std::set<std::int64_t> leases;  ///< its own, and those of later puts of the key
};
using PutsByKey = std::map<std::string, StoredPut, std::less<>>;

/// Removes the keys that `entry` may have deleted.
void drop_deleted(const LogEntry& entry, PutsByKey& puts) {
  if (const std::int64_t lease = entry.revoked_lease(); lease != 0)
    std::erase_if(puts, [&](const auto& put) { return put.second.leases.contains(lease); });
  const Operation operation = decode_operation(entry.type, entry.data);
  for (const Touch& touch : operation.touches) {
    for (auto put = puts.lower_bound(touch.key); put != puts.end() && touch.writes(put->first);) {
      // A put in a transaction is often a failed attempt to take a lock, so its lease does not
      // count.
      if (operation.kind == OperationKind::kPut) put->second.leases.insert(touch.lease);
      put = touch.kind == OperationKind::kPut ? std::next(put) : puts.erase(put);
    }
  }
}

/// Each step replays into a copy of the database, so a failed step changes nothing.
/// `losses.beyond_keys` means that buckets other than `key` may be corrupt.
struct WalReplayer {
  FileSystem& fs;
  const Evidence& e;
  const bool foreign;
  const std::set<std::int64_t>& corrupt;
  SalvageLosses& losses;
  const std::string& path = e.paths.db;
  const std::string copy = path + ".refilled";

  Result<Refill> run(RefillTarget target) {
    const Index applied = e.applied();
    const bool same_member = target == RefillTarget::kSameMember;
    const Index end = same_member ? std::max(e.state.commit, applied) : Index(UINT64_MAX);
    TRUSS_ASSIGN(std::vector<ReadableRange> readable, find_readable_ranges(fs, e, end));
    ReadableRange& log = readable.back();
    std::uint64_t keys_in_doubt = 0;
    for (const ReadableRange& range : readable) {
      if (range.starts_history && (&range != &log || range.last < applied)) {
        TRUSS_ASSIGN(keys_in_doubt, fill_compacted(range));
      }
      if (&range != &log) TRUSS_TRY(fill_gaps(range));
    }
    if (!losses.any && !foreign && !e.db_lost() && e.examination.has_last_write)
      log.plain_puts.clear();
    TRUSS_ASSIGN(const DbScan found, scan_db(fs, e.paths, log, losses));
    // If the member has received a snapshot, its entries up to that index may never have been
    // committed.
    const Index superseded = superseded_through(e);
    const bool overtaken = superseded > found.last_applied() && log.first <= superseded;
    // A member applies the newer entries itself, and checks first that they belong to its database.
    const bool only_gaps = overtaken || same_member;
    const Index limit = only_gaps ? std::min(found.last_applied(), log.last) : log.last;
    if (losses.any && log.starts_history && log.last >= applied && !foreign &&
        superseded == Index(0)) {
      TRUSS_ASSIGN(const bool rebuilt, rebuild(found, limit));
      if (rebuilt) return Refill{.first = Index(1), .last = limit, .rebuilt = true};
    }
    TRUSS_ASSIGN(Refill out, replay_last_range(found, limit));
    out.keys_in_doubt = keys_in_doubt;
    if (overtaken && out.why_not.empty()) {
      out.why_not = "the database ends at entry " + number(applied) +
                    ", and the member has received a snapshot at entry " + number(superseded) +
                    "; if member/snap has a .snap.db file, salvage that file instead";
    }

    // Even if an old record stays missing, apply the newest writes, which only the WAL has.
    const IndexRange newer{applied + 1, e.entries.good_through(applied)};
    if (out.why_not.empty() || foreign || only_gaps || found.applied == Index(0) ||
        newer.last <= applied || superseded > applied)
      return out;
    TRUSS_TRY(copy_and_sync(fs, path, copy));
    TRUSS_TRY(apply_to_copy(newer));
    TRUSS_TRY(rename_over(fs, copy, path));
    const bool complete = !found.first_missing && newer.last == log.last;
    return Refill{newer.first,  newer.last, complete ? "" : out.why_not,
                  found.newest, {},         keys_in_doubt};
  }

  /// Replaces the corrupt buckets with the result of the entries 1 to `last`, if that result has
  /// every record of the database. Returns whether it has done so.
  Result<bool> rebuild(const DbScan& found, Index last) {
    const Index applied = std::min(found.last_applied(), last);
    TRUSS_ASSIGN(const bool replayed, apply_from_start(applied));
    if (!replayed) return false;
    TRUSS_ASSIGN(const std::int64_t difference, first_difference(1, corrupt));
    TRUSS_ASSIGN(const schema::Summary rebuilt, read_db(fs, copy));
    // --bump-revision writes no entry, so check that the replay has reached the compacted revision.
    if (difference < INT64_MAX || current_revision(rebuilt) < found.compacted) return false;
    // etcd's --force-new-cluster can remove applied entries, whose effects only these buckets have.
    if (!losses.beyond_keys) TRUSS_TRY(keep_other_buckets());
    if (applied < last && !apply_to_copy({applied + 1, last})) return false;
    TRUSS_TRY(rename_over(fs, copy, path));
    losses.revisions.clear();
    return true;
  }

  /// Restores the keys whose records are lost among the compacted revisions. `log` begins at entry
  /// 1 but ends early, so a later entry may have deleted such a key. Returns the number of keys.
  Result<std::uint64_t> fill_compacted(const ReadableRange& log) {
    if (losses.revisions.empty()) return 0;
    TRUSS_ASSIGN(const DbScan found, scan_db(fs, e.paths, log, losses));
    if (found.links.empty() || losses.revisions.front().first > found.compacted) return 0;
    const Link end = found.links.front();
    TRUSS_ASSIGN(const bool replayed, apply_from_start(end.index));
    if (!replayed) return 0;
    TRUSS_ASSIGN(const std::int64_t difference, first_difference(1));
    if (difference <= end.revision) return 0;
    PutsByKey puts;  // the lost records that the compaction has kept
    const auto keep = [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
      TRUSS_ASSIGN(const auto kv, schema::decode_key_value(pair.value));
      puts.erase(std::string(kv.key));
      const auto lost = std::ranges::lower_bound(losses.revisions, at.revision.main, {},
                                                 &schema::RevisionRange::last);
      if (!at.tombstone && lost != losses.revisions.end() && lost->first <= at.revision.main)
        puts.emplace(kv.key, StoredPut{std::string(pair.key), std::string(pair.value), {kv.lease}});
      return {};
    };
    TRUSS_ASSIGN(OpenDb from, OpenDb::read(fs, copy));
    TRUSS_TRY(from.each_record(keep, {0, found.compacted}));
    // Compaction removes tombstones, so only the later entries show which keys were deleted.
    TRUSS_TRY(each_entry(fs, e.paths, [&](const LogEntry& entry) {
      if (entry.index > end.index) drop_deleted(entry, puts);
      return entry.index < found.last_applied();
    }));
    TRUSS_ASSIGN(OpenDb db, OpenDb::edit(fs, path));
    TRUSS_ASSIGN(bolt::Bucket keys, db.make(BucketId::kKey));
    for (const auto& [key, put] : puts) TRUSS_TRY(keys.put(put.revision, put.value));
    TRUSS_TRY(db.tx.commit());
    return puts.size();
  }

  /// Takes missing records from a range that unreadable entries follow. Only a later record that
  /// the range reproduces proves that its entries took effect.
  Result<> fill_gaps(const ReadableRange& log) {
    TRUSS_ASSIGN(const DbScan found, scan_db(fs, e.paths, log, losses));
    const auto start = found.start();
    if (!start || !found.knows_permissions(start->index, log.last, !losses.beyond_keys) ||
        found.links.empty() || !found.first_missing)
      return {};
    const Link end = found.links.front();
    if (end.revision <= *found.first_missing) return {};
    TRUSS_TRY(replay_into_copy(found, *start, end.index));
    TRUSS_ASSIGN(const std::int64_t difference, first_difference(start->revision));
    if (difference <= end.revision) return {};
    const schema::RevisionRange filled{std::max(start->revision, found.compacted) + 1,
                                       end.revision};
    TRUSS_ASSIGN(OpenDb from, OpenDb::read(fs, copy));
    TRUSS_ASSIGN(OpenDb db, OpenDb::edit(fs, path));
    TRUSS_ASSIGN(bolt::Bucket keys, db.make(BucketId::kKey));
    const auto add_missing = [&](const auto&, const bolt::KeyValue& pair) -> Result<> {
      TRUSS_ASSIGN(const auto present, keys.get(pair.key));
      return present ? Result<>() : keys.put(pair.key, pair.value);
    };
    TRUSS_TRY(from.each_record(add_missing, filled));
    TRUSS_TRY(db.tx.commit());
    mark_complete(filled);
    return {};
  }

  /// Replaces everything from the oldest gap up to the entry `last`, if the last readable range
  /// reaches back that far.
  Result<Refill> replay_last_range(const DbScan& found, Index last) {
    const auto start = found.start();
    if (!start) return Refill{.why_not = found.why_no_start()};
    if (start->index + 1 < found.log.first) {
      return Refill{.why_not = "the WAL lacks entry " + number(found.log.first - 1) +
                               ", and the database ends at entry " + number(start->index)};
    }
    if (start->index >= last) return Refill();
    if (!found.knows_permissions(start->index, last, !losses.beyond_keys && !foreign)) {
      return Refill{.why_not =
                        "authentication is in use, and boltctl cannot determine which of the "
                        "older requests in the WAL were permitted"};
    }
    TRUSS_TRY(replay_into_copy(found, *start, last));
    TRUSS_ASSIGN(const std::int64_t difference, first_difference(start->revision));
    if (difference < INT64_MAX) {
      return Refill{.why_not = "replaying the WAL does not reproduce the database's revision " +
                               std::to_string(difference)};
    }
    TRUSS_TRY(rename_over(fs, copy, path));
    // Without a gap, the replay has only added entries, and a lost end of the history stays lost.
    if (found.first_missing) mark_complete({start->revision + 1, INT64_MAX});
    return Refill{start->index + 1, last};
  }

  /// Removes the revisions in `complete` from the end of each lost range.
  void mark_complete(schema::RevisionRange complete) {
    for (schema::RevisionRange& range : losses.revisions)
      if (range.last <= complete.last) range.last = std::min(range.last, complete.first - 1);
    std::erase_if(losses.revisions, [](const auto& range) { return range.last < range.first; });
  }

  /// Copies the database, and calls `change` on the copy, which then has all of etcd's buckets.
  Result<> make_copy(const std::function<Result<>(OpenDb&)>& change) {
    TRUSS_TRY(copy_and_sync(fs, path, copy));
    TRUSS_ASSIGN(OpenDb db, OpenDb::edit(fs, copy));
    TRUSS_TRY(schema::create_buckets(db.tx));
    TRUSS_TRY(change(db));
    return db.tx.commit();
  }

  Result<> apply_to_copy(IndexRange range) {
    return apply_entries(fs, copy, entry_source(fs, e, range));
  }

  /// Applies the entries 1 to `last`, as a member would, to a copy whose buckets are empty.
  /// Returns whether that has succeeded. Only a lack of space for the copy is an error.
  Result<bool> apply_from_start(Index last) {
    const Result<> copied = make_copy([](OpenDb& db) -> Result<> {
      for (const ByteView name : schema::kBucketNames) TRUSS_TRY(db.tx.remove_bucket(name));
      return schema::create_buckets(db.tx);
    });
    if (!copied && copied.error().code == Code::kResourceExhausted)
      return Unexpected(copied.error());
    return copied && apply_to_copy({Index(1), last});
  }

  /// Gives the copy all of the database's buckets except `key`.
  Result<> keep_other_buckets() {
    TRUSS_ASSIGN(OpenDb from, OpenDb::read(fs, path));
    TRUSS_ASSIGN(OpenDb to, OpenDb::edit(fs, copy));
    for (std::uint8_t n = 0; n < schema::kBucketCount; ++n) {
      TRUSS_ASSIGN(const auto original, from.find(BucketId{n}));
      if (!original || BucketId{n} == BucketId::kKey) continue;
      TRUSS_ASSIGN(const Pairs pairs, from.pairs(BucketId{n}));
      TRUSS_TRY(to.replace(BucketId{n}, pairs));
    }
    return to.tx.commit();
  }

  /// Rolls a copy back to `start`, and applies the entries up to `last` to it.
  Result<> replay_into_copy(const DbScan& found, const Link& start, Index last) {
    const auto roll_back = [&](OpenDb& db) -> Result<> {
      TRUSS_ASSIGN(bolt::Bucket keys, db.make(BucketId::kKey));
      std::vector<ByteView> later;
      const auto list = [&](const auto&, const bolt::KeyValue& pair) {
        later.push_back(pair.key);
        return Result<>();
      };
      TRUSS_TRY(db.each_record(list, {start.revision + 1, INT64_MAX}));
      for (const ByteView key : later) TRUSS_TRY(keys.remove(key));
      TRUSS_ASSIGN(bolt::Bucket meta, db.make(BucketId::kMeta));
      for (const ByteView key : {schema::kScheduledCompactKey, schema::kFinishedCompactKey})
        if (start.index == Index(0)) TRUSS_TRY(meta.remove(key));
      return meta.put(schema::kConsistentIndexKey, schema::encode_u64(start.index.value()));
    };
    TRUSS_TRY(make_copy(roll_back));
    // A start other than `applied` is the start of the log or a put that took effect, so no alarm
    // was active at that point.
    const bool has_index = found.applied > Index(0);
    apply::Rollback rollback{.from = has_index ? found.applied : last,
                             .clears_alarms = !has_index || start.index != found.applied};
    const Index until = losses.beyond_keys ? last : std::min(last, found.applied);
    TRUSS_ASSIGN(rollback.leases, leases_at(fs, e.paths, start.index, until, losses.beyond_keys));
    const auto entries = [&](const apply::EntryVisit& visit) -> Result<> {
      Result<> status;
      TRUSS_TRY(each_entry(fs, e.paths, [&](const LogEntry& entry) {
        if (entry.index > start.index && entry.index >= found.log.first)
          status = visit({entry.term, entry.index, entry.type, SharedBytes::copy(entry.data)});
        return status.has_value() && entry.index < last;
      }));
      return status;
    };
    return apply_entries(fs, copy, entries, rollback);
  }

  /// Returns the first revision after `after` at which a record of the database is missing or
  /// different in the copy, or INT64_MAX. Ignores records that compaction may have removed, and the
  /// revisions `ignored`.
  Result<std::int64_t> first_difference(std::int64_t after,
                                        const std::set<std::int64_t>& ignored = {}) {
    TRUSS_ASSIGN(OpenDb old, OpenDb::read(fs, path));
    TRUSS_ASSIGN(OpenDb now, OpenDb::read(fs, copy));
    TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(now.tx));
    TRUSS_ASSIGN(const auto keys, now.find(BucketId::kKey));
    std::int64_t out = INT64_MAX;
    const auto compare = [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
      if (out < INT64_MAX || ignored.contains(at.revision.main)) return {};
      TRUSS_ASSIGN(const auto value, keys->get(pair.key));
      if (value != pair.value) out = at.revision.main;
      return {};
    };
    TRUSS_TRY(
        old.each_record(compare, {std::max(after, meta.compacted().value_or(0)) + 1, INT64_MAX}));
    return out;
  }
};

}  // namespace

Result<Refill> replay_readable_ranges(FileSystem& fs, const Evidence& evidence, RefillTarget target,
                                      bool foreign, const std::set<std::int64_t>& corrupt,
                                      SalvageLosses& losses) {
  WalReplayer replayer{fs, evidence, foreign, corrupt, losses};
  Result<Refill> out = replayer.run(target);
  (void)fs.remove(replayer.copy);
  return out;
}

}  // namespace truss::waltool
