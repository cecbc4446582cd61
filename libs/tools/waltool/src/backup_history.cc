#include <fmt/format.h>

#include <map>
#include <optional>
#include <variant>

#include "db_against_log.h"
#include "history/history.h"
#include "request.h"
#include "truss/bolt/bolt.h"
#include "truss/schema/buckets.h"
#include "truss/schema/meta.h"
#include "truss/schema/records.h"
#include "truss/schema/revision.h"
#include "truss/tool/unlocked_files.h"

namespace truss::waltool {
namespace {

/// Each range is compared with every key, so only the newest ranges are checked.
constexpr int kMaxCheckedRanges = 16;

/// Returns a key that an unconditional request deleted, and that is live without a later put.
Result<std::string> find_undeleted_key(FileSystem& fs, const DataDir& dir,
                                       const history::History& past) {
  const std::size_t count = past.keys.fingerprints.size();
  std::vector<bool> put_later(count);
  const auto survives = [&](history::KeyId key) {
    return !put_later[key] && past.live(key, past.revision) != nullptr;
  };
  std::optional<history::KeyNames>
      names;  // of the keys that survived at the first deletion checked
  int ranges = 0;
  for (auto request = past.requests.rbegin(); request != past.requests.rend(); ++request) {
    for (const history::Step& step : request->steps())
      if (step.kind == history::Step::Kind::kPut) put_later[step.key] = true;
    if (request->may_fail || request->conditional()) continue;
    for (const history::Step& step : request->steps()) {
      if (step.kind != history::Step::Kind::kDelete || !step.on_success) continue;
      if (step.is_range ? ++ranges > kMaxCheckedRanges : !survives(step.key)) continue;
      std::vector<history::KeyId> survivors;
      for (history::KeyId key = 0; key < count; ++key)
        if (survives(key)) survivors.push_back(key);
      if (!names) {
        TRUSS_ASSIGN(names, history::read_names(fs, dir, past.keys, survivors));
      }
      for (const history::KeyId key : survivors) {
        if (!step.covers(past.keys, (*names)[key])) continue;
        return fmt::format("it has the key {}, which entry {} deletes",
                           truss::quoted((*names)[key]), request->index.value());
      }
    }
  }
  return std::string();
}

/// The last entry that adds or removes each lease, user and role.
struct LastMentions {
  struct Mention {
    raft::Index index;
    bool adds = false;
    std::string name;  ///< for the message
  };

  void note(schema::BucketId bucket, std::string key, bool adds, std::string name) {
    by_record[{bucket, std::move(key)}] = {index, adds, std::move(name)};
  }
  void note_lease(std::int64_t id, bool adds) {
    note(schema::BucketId::kLease, schema::lease_key(id), adds,
         fmt::format("the lease {:x}", static_cast<std::uint64_t>(id)));
  }
  void note_user(const std::string& name, bool adds) {
    if (!name.empty())
      note(schema::BucketId::kAuthUsers, name, adds, "the user " + truss::quoted(name));
  }
  void note_role(const std::string& name, bool adds) {
    if (!name.empty())
      note(schema::BucketId::kAuthRoles, name, adds, "the role " + truss::quoted(name));
  }

  void operator()(const apply::LeaseGrantRequest& op) {
    if (op.id != 0 && op.ttl_seconds <= lease::kMaxTtl) note_lease(op.id, true);
  }
  void operator()(const apply::LeaseRevokeRequest& op) { note_lease(op.id, false); }
  void operator()(const apply::AlarmRequest& op) {
    if (op.action != apply::AlarmAction::kGet) last_alarm = index;
  }
  void operator()(const auth::Request& op) { std::visit(*this, op); }
  void operator()(const auth::EnableRequest&) { has_auth = true; }
  void operator()(const auth::DisableRequest&) { has_auth = true; }
  void operator()(const auth::UserAddRequest& op) {
    // An entry with an unusable password fails, so only a user without one is certain.
    if (op.no_password) return note_user(op.name, true);
    by_record.erase({schema::BucketId::kAuthUsers, op.name});
  }
  void operator()(const auth::UserDeleteRequest& op) { note_user(op.name, false); }
  void operator()(const auth::RoleAddRequest& op) { note_role(op.name, true); }
  void operator()(const auth::RoleDeleteRequest& op) { note_role(op.name, false); }
  void operator()(const auto&) {}

  raft::Index index{};       ///< of the entry that is being visited
  raft::Index last_alarm{};  ///< an alarm may have rejected the entries up to this one
  bool has_auth = false;     ///< authentication may have rejected everything but a lease's grant
  std::map<std::pair<schema::BucketId, std::string>, Mention> by_record{};
};

/// etcd 3.4 changes leases, users and roles without advancing its consistent index. A record
/// therefore counts only if no entry after `applied` mentions it.
Result<std::string> find_wrong_record(bolt::Tx& tx, const LastMentions& log, raft::Index applied) {
  TRUSS_ASSIGN(const auto alarms, schema::read_alarms(tx));
  TRUSS_ASSIGN(const bool auth_enabled, schema::read_auth_enabled(tx));
  if (!alarms.empty()) return std::string();
  for (const auto& [record, last] : log.by_record) {
    const bool needs_permission = record.first != schema::BucketId::kLease || !last.adds;
    if (last.index > applied || last.index < log.last_alarm) continue;
    if (needs_permission && (auth_enabled || log.has_auth)) continue;
    TRUSS_ASSIGN(const auto bucket, tx.bucket(schema::bucket_name(record.first)));
    bool is_stored = false;
    if (bucket) {
      TRUSS_ASSIGN(const auto value, bucket->get(record.second));
      is_stored = value.has_value();
    }
    if (is_stored == last.adds) continue;
    return fmt::format("it {} {}, which entry {} {}", is_stored ? "has" : "lacks", last.name,
                       last.index.value(), last.adds ? "adds" : "removes");
  }
  return std::string();
}

/// Returns the revisions of `range` that have no record.
Result<std::vector<schema::RevisionRange>> gaps_within(const bolt::Bucket& keys,
                                                       schema::RevisionRange range) {
  std::vector<schema::RevisionRange> out;
  bolt::Cursor cursor = keys.cursor();
  TRUSS_ASSIGN(auto record, cursor.seek(schema::RevisionKey({range.first, 0}).view()));
  std::int64_t seen = range.first - 1;
  while (record) {
    TRUSS_ASSIGN(const auto at, schema::decode_revision(record->key));
    if (at.revision.main > range.last) break;
    if (at.revision.main - 1 > seen) out.push_back({seen + 1, at.revision.main - 1});
    seen = at.revision.main;
    TRUSS_ASSIGN(record, cursor.next());
  }
  if (seen < range.last) out.push_back({seen + 1, range.last});
  return out;
}

/// Returns the highest revision up to `limit` that a WAL entry compacts, or 0.
Result<std::int64_t> last_logged_compaction(FileSystem& fs, const DataDir& dir,
                                            std::int64_t limit) {
  std::int64_t out = 0;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    if (entry.type != raft::EntryType::kNormal) return true;
    const auto request = decode_request(entry.data);
    const auto* compaction = std::get_if<apply::CompactionRequest>(&request);
    if (compaction != nullptr && compaction->revision <= limit)
      out = std::max(out, compaction->revision);
    return true;
  }));
  return out;
}

}  // namespace

Result<std::vector<schema::RevisionRange>> find_hidden_gaps(
    FileSystem& fs, const DataDir& dir, const std::optional<schema::Summary>& replaced) {
  tool::UnlockedFiles files(fs);
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(files, dir.db, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_read());
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(tx));
  TRUSS_ASSIGN(const auto keys, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  const std::int64_t claimed = meta.compacted().value_or(0);
  // Revision 1 has no records.
  const std::int64_t stored =
      std::max<std::int64_t>(1, replaced ? replaced->meta.compacted().value_or(0) : 0);
  if (!keys || claimed <= stored) return std::vector<schema::RevisionRange>();
  // A salvage marks its last missing revision, so a record at that revision rules a salvage out.
  TRUSS_ASSIGN(auto gaps, gaps_within(*keys, {claimed, claimed}));
  if (gaps.empty()) return gaps;
  TRUSS_ASSIGN(const std::int64_t logged, last_logged_compaction(fs, dir, claimed));
  if (logged == claimed) return std::vector<schema::RevisionRange>();
  TRUSS_ASSIGN(gaps, gaps_within(*keys, {std::max(stored, logged) + 1, claimed}));
  if (!replaced && logged == 0) gaps.erase(gaps.begin(), gaps.end() - 1);
  return gaps;
}

Result<std::string> find_missing_effect(FileSystem& fs, const DataDir& dir,
                                        const Evidence& evidence, raft::Index after) {
  TRUSS_ASSIGN(const history::History past, history::read_history(fs, dir, evidence));
  TRUSS_ASSIGN(const std::string undeleted, find_undeleted_key(fs, dir, past));
  if (!undeleted.empty()) return undeleted;
  LastMentions log;
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    log.index = entry.index;
    if (entry.index > after && entry.type == raft::EntryType::kNormal)
      std::visit(log, decode_request(entry.data));
    return true;
  }));
  tool::UnlockedFiles files(fs);
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(files, dir.db, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_read());
  return find_wrong_record(tx, log, past.applied);
}

}  // namespace truss::waltool
