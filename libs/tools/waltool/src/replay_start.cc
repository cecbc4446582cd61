#include "replay_start.h"

#include <algorithm>
#include <set>

#include "number.h"
#include "request.h"
#include "truss/schema/buckets.h"
#include "truss/schema/meta.h"
#include "truss/wal/frame.h"

namespace truss::waltool {
namespace {

using history::Link;
using raft::Index;

/// Returns the entries that a corrupt record may have replaced. They are the ones that `evidence`
/// calls unverified or missing, or has dropped, although their own CRC is valid.
Result<std::set<Index>> possibly_replaced(FileSystem& fs, const DataDir& dir,
                                          const Evidence& evidence) {
  std::set<Index> out;
  if (evidence.faults.empty()) return out;
  const auto take = [&](const ScannedRecord& scanned) {
    if (scanned.record.type != wal::RecordType::kEntry) return;
    const auto entry = peek_entry(scanned.record.data);
    if (!entry) return;
    const auto* run = evidence.entries.find(entry->head.index);
    if (run != nullptr && run->kind == EntryKind::kGood) return;
    if (scanned.trust == Trust::kGood) {
      out.insert(entry->head.index);
    } else {
      out.erase(entry->head.index);
    }
  };
  TRUSS_ASSIGN(const auto names, segments_of(fs, dir.wal));
  TRUSS_TRY(scan(fs, dir.wal, names, {take, [](const Fault&) {}, {}}));
  return out;
}

}  // namespace

void ReadableRange::add(const LogEntry& entry) {
  if (first == Index(0)) first = entry.index;
  last = entry.index;
  if (entry.type != raft::EntryType::kNormal) return;
  const LoggedRequest request = decode_request(entry.data);
  if (std::holds_alternative<mvcc::PutRequest>(request)) plain_puts.push_back(last);
  if (const auto* change = std::get_if<auth::Request>(&request)) {
    if (!std::holds_alternative<auth::AuthenticateRequest>(*change)) auth_changes.push_back(last);
    auth_used |= std::holds_alternative<auth::EnableRequest>(*change) ||
                 std::holds_alternative<auth::DisableRequest>(*change) ||
                 std::holds_alternative<auth::AuthenticateRequest>(*change);
  }
}

bool ReadableRange::puts_within(Index from, Index to) const {
  const auto next = std::ranges::upper_bound(plain_puts, from);
  return next != plain_puts.end() && *next <= to;
}

Result<std::vector<ReadableRange>> find_readable_ranges(FileSystem& fs, const DataDir& dir,
                                                        const Evidence& evidence, Index limit) {
  constexpr std::size_t kMaxRanges = 8;  // Each range can cost a copy of the database.
  std::vector<ReadableRange> readable(1);
  TRUSS_ASSIGN(const auto replaced, possibly_replaced(fs, dir, evidence));
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.index > limit) return false;
    if (replaced.contains(entry.index)) return true;
    if (readable.back().last > Index(0) && entry.index != readable.back().last + 1)
      readable.emplace_back();
    if (readable.size() > kMaxRanges) readable.erase(readable.begin());
    readable.back().add(entry);
    return true;
  }));
  return readable;
}

Result<DbScan> scan_db(FileSystem& fs, const DataDir& dir, const ReadableRange& log,
                       const SalvageLosses& losses) {
  TRUSS_ASSIGN(const auto db, bolt::DB::open(fs, dir.db, {.read_only = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_read());
  DbScan out;
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
  out.consistent_index = meta.consistent_index;
  out.compacted = meta.compacted().value_or(0);
  TRUSS_ASSIGN(out.auth, schema::read_auth_enabled(tx));
  TRUSS_ASSIGN(const auto keys, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  TRUSS_ASSIGN(const auto last_record,
               keys ? keys->cursor().last() : std::optional<bolt::KeyValue>());
  if (last_record) {
    TRUSS_ASSIGN(const auto at, schema::decode_revision(last_record->key));
    out.newest = at.revision.main;
  }
  TRUSS_ASSIGN(const auto missing, schema::missing_revisions(tx));
  if (!missing.empty()) out.first_missing = missing.front().first;
  const bool may_replay = out.first_missing || !losses.revisions.empty() || losses.guessed_root ||
                          out.consistent_index == 0 ||
                          log.puts_within(Index(0), Index(out.consistent_index));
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
  if (!out.first_missing && log.puts_within(newest, Index(out.consistent_index)))
    out.first_missing = out.newest + 1;
  // A replay from an outdated index would apply entries a second time.
  if (losses.guessed_root && (log.starts_history() || newest > Index(out.consistent_index)))
    out.consistent_index = 0;
  return out;
}

std::optional<Link> choose_replay_start(const ReadableRange& log, const DbScan& db) {
  // In order of preference: the end of a complete database, an empty database, or the newest link
  // before the gap that is neither compacted nor older than the readable range.
  if (!db.first_missing && db.consistent_index > 0)
    return Link{Index(db.consistent_index), db.newest};
  if (log.starts_history()) return Link{Index(0), 1};
  for (const Link& link : db.links) {
    const bool before_gap = !db.first_missing || link.revision < *db.first_missing;
    if (before_gap && link.revision >= db.compacted && link.index + 1 >= log.first) return link;
  }
  return std::nullopt;
}

std::string why_no_replay_start(const ReadableRange& log, const DbScan& db) {
  const std::string gap = "revision " + std::to_string(db.first_missing.value_or(db.newest + 1));
  if (db.first_missing && *db.first_missing <= db.compacted)
    return gap + " is missing and predates the last compaction";
  return gap + " is missing and predates the first WAL entry, " + number(log.first);
}

Index last_applied(const DbScan& db) {
  if (db.consistent_index == 0) return Index(UINT64_MAX);
  const bool verified = db.first_missing && !db.links.empty();
  return std::max(Index(db.consistent_index), verified ? db.links.front().index : Index(0));
}

/// Whether a replay after `replay_start` makes the original permission decisions. That holds if
/// authentication was never used, or if the stored users are trusted and unchanged since
/// `replay_start`.
bool knows_permissions(const ReadableRange& log, const DbScan& db, const Link& replay_start,
                       bool trusts_users) {
  const Index applied(db.consistent_index);
  const auto change = std::ranges::upper_bound(log.auth_changes, replay_start.index);
  if (!db.auth && !log.auth_used) return applied > Index(0) || log.auth_changes.empty();
  return trusts_users && applied > Index(0) && replay_start.index <= applied &&
         (change == log.auth_changes.end() || *change > applied) && log.last >= applied;
}

}  // namespace truss::waltool
