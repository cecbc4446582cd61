#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "number.h"
#include "replay_start.h"
#include "request.h"
#include "truss/apply/offline_apply.h"
#include "truss/common/file_writes.h"
#include "truss/common/own_files.h"
#include "truss/common/rename_over.h"
#include "truss/schema/buckets.h"
#include "truss/schema/key_value.h"
#include "truss/schema/meta.h"
#include "truss/schema/records.h"
#include "truss/waltool/operation.h"
#include "truss/waltool/repair.h"

// Restores the missing records of a salvaged database by applying WAL entries to it.
// replay_readable_ranges() has these steps:
// 1. fill_compacted() and fill_gaps() take missing records from the earlier readable ranges.
// 2. If the last readable range holds the whole history, rebuild() replays it on an empty database.
// 3. Otherwise, replay_last_range() rolls the database back to the result of choose_replay_start(),
//    and replays from there.
// 4. If that fails, apply_newer() still applies the entries that the database has not applied.
namespace truss::waltool {
namespace {

using history::each_record;
using history::Link;
using raft::Index;
using schema::bucket_name;
using schema::BucketId;

/// Removes all revisions after `replay_start` from the database and resets its consistent index.
Result<> roll_back(FileSystem& fs, const std::string& path, const Link& replay_start) {
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(fs, path, {.low_memory = true, .page_checksums = false}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
  TRUSS_TRY(schema::create_buckets(tx));
  std::vector<std::string> later;
  TRUSS_TRY(
      each_record(tx, replay_start.revision + 1, [&](const auto&, const bolt::KeyValue& pair) {
        later.emplace_back(pair.key);
        return Result<>();
      }));
  TRUSS_ASSIGN(auto keys, tx.bucket(bucket_name(BucketId::kKey)));
  for (const std::string& key : later) TRUSS_TRY(keys->remove(key));
  TRUSS_ASSIGN(auto meta, tx.bucket(bucket_name(BucketId::kMeta)));
  TRUSS_TRY(meta->put(schema::kConsistentIndexKey, schema::encode_u64(replay_start.index.value())));
  if (replay_start.index == Index(0)) {
    TRUSS_TRY(meta->remove(schema::kScheduledCompactKey));
    TRUSS_TRY(meta->remove(schema::kFinishedCompactKey));
  }
  return tx.commit();
}

Result<> clear_buckets(FileSystem& fs, const std::string& path) {
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(fs, path, {.low_memory = true, .page_checksums = false}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
  TRUSS_TRY(schema::create_buckets(tx));
  for (const ByteView name : schema::kBucketNames) TRUSS_TRY(tx.remove_bucket(name));
  TRUSS_TRY(schema::create_buckets(tx));
  return tx.commit();
}

/// Replaces all of etcd's buckets except `key` in the database `path` with those of `source`.
Result<> copy_other_buckets(FileSystem& fs, const std::string& source, const std::string& path) {
  TRUSS_ASSIGN(const auto source_db, bolt::DB::open(fs, source, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx from, source_db->begin_read());
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(fs, path, {.low_memory = true, .page_checksums = false}));
  TRUSS_ASSIGN(bolt::Tx to, db->begin_write());
  for (const ByteView name : schema::kBucketNames) {
    TRUSS_ASSIGN(const auto original, from.bucket(name));
    if (!original || name == bucket_name(BucketId::kKey)) continue;
    TRUSS_TRY(to.remove_bucket(name));
    TRUSS_ASSIGN(bolt::Bucket bucket, to.create_bucket(name));
    bolt::Cursor cursor = original->cursor();
    TRUSS_ASSIGN(auto pair, cursor.next());
    while (pair) {
      TRUSS_TRY(bucket.put(pair->key, pair->value));
      TRUSS_ASSIGN(pair, cursor.next());
    }
  }
  return to.commit();
}

/// Returns the first revision after `revision` at which a record of the database `old` is missing
/// or different in the database `path`. Ignores records that compaction may have removed,
/// and the revisions `corrupt`.
Result<std::optional<std::int64_t>> first_difference(FileSystem& fs, const std::string& old,
                                                     const std::string& path, std::int64_t revision,
                                                     const std::set<std::int64_t>& corrupt = {}) {
  TRUSS_ASSIGN(const auto old_db, bolt::DB::open(fs, old, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx before, old_db->begin_read());
  TRUSS_ASSIGN(const auto new_db, bolt::DB::open(fs, path, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx after, new_db->begin_read());
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(after));
  TRUSS_ASSIGN(const auto keys, after.bucket(bucket_name(BucketId::kKey)));
  const std::int64_t from = std::max(revision, meta.compacted().value_or(0)) + 1;
  std::optional<std::int64_t> out;
  TRUSS_TRY(each_record(before, from, [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
    if (out || corrupt.contains(at.revision.main)) return {};
    TRUSS_ASSIGN(const auto value, keys->get(pair.key));
    if (!value || *value != pair.value) out = at.revision.main;
    return {};
  }));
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
    if (entry.type != raft::EntryType::kNormal) return entry.index < until;
    const LoggedRequest request = decode_request(entry.data);
    const auto* grant = std::get_if<apply::LeaseGrantRequest>(&request);
    const auto* revoke = std::get_if<apply::LeaseRevokeRequest>(&request);
    if (entry.index <= replay_start) {
      if (grant) decided.erase(grant->id);
      if (revoke) decided.insert(revoke->id);
    } else {
      if (grant) decided.insert(grant->id);
      if (revoke) need(revoke->id);
      for (const Touch& touch : decode_operation(entry.type, entry.data).touches)
        if (lacks_leases && touch.kind == OperationKind::kPut && touch.lease != 0)
          need(touch.lease);
    }
    return entry.index < until;
  }));
  return existing;
}

Result<> apply_to(FileSystem& fs, const std::string& db, const apply::EntrySource& entries,
                  const apply::Rollback& rollback = {}) {
  ThreadRuntime runtime;
  SystemProcess process;
  NullLogger logger;
  return apply::apply_offline({runtime, fs, process, logger, db}, entries, rollback);
}

/// Applies the entries of `log` after `replay_start` to the rolled-back database `db`. `applied` is
/// its former consistent index, or 0 if that is lost. `lacks_leases` means that lease records may
/// be lost.
Result<> apply_log(FileSystem& fs, const DataDir& dir, const std::string& db,
                   const ReadableRange& log, const Link& replay_start, Index applied,
                   bool lacks_leases) {
  // A start other than `applied` is the start of the log or a put that took effect, so no alarm was
  // active at that point.
  apply::Rollback rollback{.from = applied == Index(0) ? log.last : applied,
                           .clears_alarms = applied == Index(0) || replay_start.index != applied};
  const Index until = lacks_leases ? log.last : std::min(log.last, applied);
  TRUSS_ASSIGN(rollback.leases, leases_at(fs, dir, replay_start.index, until, lacks_leases));
  const auto entries = [&](const apply::EntryVisit& visit) -> Result<> {
    Result<> status;
    TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
      if (entry.index > replay_start.index && entry.index >= log.first)
        status = visit({entry.term, entry.index, entry.type, SharedBytes::copy(entry.data)});
      return status.has_value() && entry.index < log.last;
    }));
    return status;
  };
  return apply_to(fs, db, entries, rollback);
}

/// A record of the bucket `key`.
struct StoredPut {
  std::string revision;
  std::string value;
  std::set<std::int64_t> leases;  ///< its own, and those of later puts of the key
};
using PutsByKey = std::map<std::string, StoredPut, std::less<>>;

/// Returns the records of the revisions `lost` that a compaction at `compacted` keeps.
Result<PutsByKey> kept_by_compaction(FileSystem& fs, const std::string& path,
                                     const std::vector<schema::RevisionRange>& lost,
                                     std::int64_t compacted) {
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, path, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_read());
  PutsByKey kept;
  TRUSS_TRY(each_record(tx, 0, [&](const auto& at, const bolt::KeyValue& pair) -> Result<> {
    if (at.revision.main > compacted) return {};
    TRUSS_ASSIGN(const auto kv, schema::decode_key_value(pair.value));
    kept.erase(std::string(kv.key));
    const auto range =
        std::ranges::lower_bound(lost, at.revision.main, {}, &schema::RevisionRange::last);
    if (at.tombstone || range == lost.end() || range->first > at.revision.main) return {};
    kept.emplace(kv.key, StoredPut{std::string(pair.key), std::string(pair.value), {kv.lease}});
    return {};
  }));
  return kept;
}

/// Removes the keys that `entry` may have deleted.
void drop_deleted(const LogEntry& entry, PutsByKey& puts) {
  if (entry.type != raft::EntryType::kNormal) return;
  const LoggedRequest request = decode_request(entry.data);
  if (const auto* revoke = std::get_if<apply::LeaseRevokeRequest>(&request);
      revoke && revoke->id != 0)
    std::erase_if(puts, [&](const auto& put) { return put.second.leases.contains(revoke->id); });
  const Operation operation = decode_operation(entry.type, entry.data);
  for (const Touch& touch : operation.touches) {
    // A put in a transaction is often a failed attempt to take a lock, so its lease does not count.
    const auto rewritten =
        operation.kind == OperationKind::kPut ? puts.find(touch.key) : puts.end();
    if (rewritten != puts.end()) rewritten->second.leases.insert(touch.lease);
    if (touch.kind != OperationKind::kDeleteRange) continue;
    const auto is_deleted = [&](ByteView key) {
      if (touch.range_end.empty()) return key == touch.key;
      return touch.range_end == ByteView("\0", 1) || key < touch.range_end;
    };
    for (auto put = puts.lower_bound(touch.key); put != puts.end() && is_deleted(put->first);)
      put = puts.erase(put);
  }
}

/// Each step replays into a copy of the database, so a failed step changes nothing. `links` pair
/// entries with the revisions that they created, newest first. `losses_.beyond_keys` means that
/// buckets other than `key` may be corrupt, and `foreign` that the WAL may have another history.
class WalReplayer {
 public:
  WalReplayer(FileSystem& fs, const DataDir& dir, SalvageLosses& losses)
      : fs_(fs), dir_(dir), db_(dir.db), copy_(dir.db + ".refilled"), losses_(losses) {}
  WalReplayer(const WalReplayer&) = delete;
  WalReplayer& operator=(const WalReplayer&) = delete;
  ~WalReplayer() { (void)fs_.remove(copy_); }

  /// Replaces the corrupt buckets with the result of the entries 1 to `last`, if that result has
  /// every record of the database. Returns whether it has done so.
  Result<bool> rebuild(const Evidence& evidence, const DbScan& found, Index last,
                       const std::set<std::int64_t>& corrupt) {
    const Index applied = std::min(last_applied(found), last);
    TRUSS_ASSIGN(const bool replayed, apply_from_start(evidence, applied));
    if (!replayed) return false;
    TRUSS_ASSIGN(const auto difference, first_difference(fs_, db_, copy_, 1, corrupt));
    TRUSS_ASSIGN(const schema::Summary rebuilt, read_db(fs_, copy_));
    // --bump-revision writes no entry, so check that the replay has reached the compacted revision.
    if (difference || current_revision(rebuilt) < found.compacted) return false;
    // etcd's --force-new-cluster can remove applied entries, whose effects only these buckets have.
    if (!losses_.beyond_keys) TRUSS_TRY(copy_other_buckets(fs_, db_, copy_));
    if (applied < last && !apply_to_copy(evidence, {applied + 1, last})) return false;
    TRUSS_TRY(rename_over(fs_, copy_, db_));
    losses_.revisions.clear();
    return true;
  }

  /// Restores the keys whose records are lost among the compacted revisions. `log` begins at entry
  /// 1 but ends early, so a later entry may have deleted such a key. Returns the number of keys.
  Result<std::uint64_t> fill_compacted(const Evidence& evidence, const ReadableRange& log) {
    if (losses_.revisions.empty()) return 0;
    TRUSS_ASSIGN(const DbScan found, scan_db(fs_, dir_, log, losses_));
    if (found.links.empty() || losses_.revisions.front().first > found.compacted) return 0;
    const Link end = found.links.front();
    TRUSS_ASSIGN(const bool replayed, apply_from_start(evidence, end.index));
    if (!replayed) return 0;
    TRUSS_ASSIGN(const auto difference, first_difference(fs_, db_, copy_, 1));
    if (difference && *difference <= end.revision) return 0;
    TRUSS_ASSIGN(PutsByKey puts,
                 kept_by_compaction(fs_, copy_, losses_.revisions, found.compacted));
    // Compaction removes tombstones, so only the later entries show which keys were deleted.
    TRUSS_TRY(each_entry(fs_, dir_, [&](const LogEntry& entry) {
      if (entry.index > end.index) drop_deleted(entry, puts);
      return entry.index < last_applied(found);
    }));
    TRUSS_ASSIGN(const auto db,
                 bolt::DB::open(fs_, db_, {.low_memory = true, .page_checksums = false}));
    TRUSS_ASSIGN(bolt::Tx tx, db->begin_write());
    TRUSS_ASSIGN(bolt::Bucket keys, tx.create_bucket_if_absent(bucket_name(BucketId::kKey)));
    for (const auto& [key, put] : puts) TRUSS_TRY(keys.put(put.revision, put.value));
    TRUSS_TRY(tx.commit());
    return puts.size();
  }

  /// Takes missing records from a range that unreadable entries follow. Only a later record that
  /// the range reproduces proves that its entries took effect.
  Result<> fill_gaps(ReadableRange log) {
    TRUSS_ASSIGN(const DbScan found, scan_db(fs_, dir_, log, losses_));
    const auto replay_start = choose_replay_start(log, found);
    if (!replay_start || !knows_permissions(log, found, *replay_start, !losses_.beyond_keys) ||
        found.links.empty() || !found.first_missing)
      return {};
    const Link end = found.links.front();
    if (end.revision <= *found.first_missing) return {};
    log.last = end.index;
    TRUSS_ASSIGN(const auto difference, replay_into_copy(log, found, *replay_start));
    if (difference && *difference <= end.revision) return {};
    const std::int64_t first = std::max(replay_start->revision, found.compacted) + 1;
    TRUSS_TRY(take_records(first, end.revision));
    mark_complete({first, end.revision});
    return {};
  }

  /// Replaces everything from the oldest gap up to the entry `limit`, if the last readable range
  /// reaches back that far.
  Result<Refill> replay_last_range(ReadableRange log, const DbScan& found, Index limit,
                                   bool foreign) {
    const auto replay_start = choose_replay_start(log, found);
    if (!replay_start) return Refill{.why_not = why_no_replay_start(log, found)};
    if (replay_start->index >= log.last) return Refill();
    if (replay_start->index + 1 < log.first) {
      return Refill{.why_not = "the WAL lacks entry " + number(log.first - 1) +
                               ", and the database ends at entry " + number(replay_start->index)};
    }
    log.last = std::min(log.last, limit);
    if (replay_start->index >= log.last) return Refill();
    if (!knows_permissions(log, found, *replay_start, !losses_.beyond_keys && !foreign)) {
      return Refill{.why_not =
                        "authentication is in use, and boltctl cannot determine which of the "
                        "older requests in the WAL were permitted"};
    }
    TRUSS_ASSIGN(const auto difference, replay_into_copy(log, found, *replay_start));
    if (difference) {
      return Refill{.why_not = "replaying the WAL does not reproduce the database's revision " +
                               std::to_string(*difference)};
    }
    TRUSS_TRY(rename_over(fs_, copy_, db_));
    // Without a gap, the replay has only added entries, and a lost end of the history stays lost.
    if (found.first_missing) mark_complete({replay_start->revision + 1, INT64_MAX});
    return Refill{replay_start->index + 1, log.last};
  }

  /// Applies the entries that follow the database, as a member would, and leaves any gaps open.
  Result<> apply_newer(const Evidence& evidence, IndexRange range) {
    TRUSS_TRY(copy_and_sync(fs_, db_, copy_));
    TRUSS_TRY(apply_to_copy(evidence, range));
    return rename_over(fs_, copy_, db_);
  }

 private:
  Result<> apply_to_copy(const Evidence& evidence, IndexRange range) {
    return apply_to(fs_, copy_, entry_source(fs_, dir_, evidence, range));
  }

  /// Applies the entries 1 to `last`, as a member would, to a copy without etcd's buckets.
  /// Returns whether that has succeeded. Only a lack of space for the copy is an error.
  Result<bool> apply_from_start(const Evidence& evidence, Index last) {
    Result<> copied = copy_and_sync(fs_, db_, copy_);
    if (copied) copied = clear_buckets(fs_, copy_);
    if (!copied && copied.error().code == Code::kResourceExhausted)
      return Unexpected(copied.error());
    return copied && apply_to_copy(evidence, {Index(1), last});
  }

  /// Removes the revisions in `complete` from the end of each lost range.
  void mark_complete(schema::RevisionRange complete) {
    for (schema::RevisionRange& range : losses_.revisions)
      if (range.last <= complete.last) range.last = std::min(range.last, complete.first - 1);
    std::erase_if(losses_.revisions, [](const auto& range) { return range.last < range.first; });
  }

  /// Returns the first revision of the database that the replay has not reproduced.
  Result<std::optional<std::int64_t>> replay_into_copy(const ReadableRange& log,
                                                       const DbScan& found,
                                                       const Link& replay_start) {
    TRUSS_TRY(copy_and_sync(fs_, db_, copy_));
    TRUSS_TRY(roll_back(fs_, copy_, replay_start));
    TRUSS_TRY(apply_log(fs_, dir_, copy_, log, replay_start, Index(found.consistent_index),
                        losses_.beyond_keys));
    return first_difference(fs_, db_, copy_, replay_start.revision);
  }

  /// Adds the records of the revisions `first` to `last` that only the copy has.
  Result<> take_records(std::int64_t first, std::int64_t last) {
    TRUSS_ASSIGN(const auto copy, bolt::DB::open(fs_, copy_, {.read_only = true}));
    TRUSS_ASSIGN(bolt::Tx from, copy->begin_read());
    TRUSS_ASSIGN(const auto db,
                 bolt::DB::open(fs_, db_, {.low_memory = true, .page_checksums = false}));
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
  SalvageLosses& losses_;
};

}  // namespace

Result<Refill> replay_readable_ranges(FileSystem& fs, const DataDir& dir, const Evidence& evidence,
                                      RefillTarget target, bool foreign,
                                      const std::set<std::int64_t>& corrupt,
                                      SalvageLosses& losses) {
  const Index applied(evidence.db->meta.consistent_index);
  const Index end = target == RefillTarget::kSameMember ? std::max(evidence.state.commit, applied)
                                                        : Index(UINT64_MAX);
  TRUSS_ASSIGN(std::vector<ReadableRange> readable, find_readable_ranges(fs, dir, evidence, end));
  WalReplayer replayer(fs, dir, losses);
  std::uint64_t keys_in_doubt = 0;
  for (ReadableRange& range : readable) {
    range.founded = founded_through(evidence) > Index(0);
    if (&range == &readable.back() && range.last >= applied) break;
    if (range.starts_history()) {
      TRUSS_ASSIGN(keys_in_doubt, replayer.fill_compacted(evidence, range));
    }
    if (&range != &readable.back()) TRUSS_TRY(replayer.fill_gaps(std::move(range)));
  }
  if (!losses.any && !foreign && !evidence.db_lost() && evidence.examination.has_last_write)
    readable.back().plain_puts.clear();
  TRUSS_ASSIGN(const DbScan found, scan_db(fs, dir, readable.back(), losses));
  // If the member has received a snapshot, its entries up to that index may never have been
  // committed.
  const Index superseded = superseded_through(evidence);
  const bool overtaken = superseded > last_applied(found) && readable.back().first <= superseded;
  // A member applies the newer entries itself, and checks first that they belong to its database.
  const bool only_gaps = overtaken || target == RefillTarget::kSameMember;
  const Index last_entry = readable.back().last;
  const Index limit = only_gaps ? std::min(last_applied(found), last_entry) : last_entry;
  if (losses.any && readable.back().starts_history() && last_entry >= applied && !foreign &&
      superseded == Index(0)) {
    TRUSS_ASSIGN(const bool rebuilt, replayer.rebuild(evidence, found, limit, corrupt));
    if (rebuilt) return Refill{.first = Index(1), .last = limit, .rebuilt = true};
  }
  TRUSS_ASSIGN(Refill out,
               replayer.replay_last_range(std::move(readable.back()), found, limit, foreign));
  out.keys_in_doubt = keys_in_doubt;
  if (overtaken && out.why_not.empty()) {
    out.why_not = "the database ends at entry " + number(applied) +
                  ", and the member has received a snapshot at entry " + number(superseded) +
                  "; if member/snap has a .snap.db file, salvage that file instead";
  }

  // Even if an old record stays missing, apply the newest writes, which only the WAL has.
  const IndexRange newer{applied + 1, evidence.entries.good_through(applied)};
  if (out.why_not.empty() || foreign || only_gaps || found.consistent_index == 0 ||
      newer.last <= applied || superseded > applied) {
    return out;
  }
  TRUSS_TRY(replayer.apply_newer(evidence, newer));
  const bool complete = !found.first_missing && newer.last == last_entry;
  return Refill{newer.first,  newer.last, complete ? "" : out.why_not,
                found.newest, {},         keys_in_doubt};
}

}  // namespace truss::waltool
