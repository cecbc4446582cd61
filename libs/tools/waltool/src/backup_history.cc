#include <fmt/format.h>

#include <map>
#include <optional>
#include <variant>

#include "db_against_log.h"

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
        if (step.is_range ? !past.keys.ranges[step.key].contains((*names)[key]) : key != step.key)
          continue;
        return fmt::format("it has the key {}, which entry {} deletes",
                           truss::quoted((*names)[key]), request->index.value());
      }
    }
  }
  return std::string();
}

/// The last entry that adds or removes each lease, user and role.
struct LastMentions {
  using enum BucketId;
  struct Mention {
    raft::Index index;
    bool adds = false;
    std::string name;  ///< for the message
  };

  void note_lease(std::int64_t id, bool adds) {
    by_record[{kLease, schema::lease_key(id)}] = {
        index, adds, fmt::format("the lease {:x}", static_cast<std::uint64_t>(id))};
  }
  void note(BucketId bucket, const std::string& name, bool adds) {
    const char* kind = bucket == kAuthUsers ? "the user " : "the role ";
    if (!name.empty()) by_record[{bucket, name}] = {index, adds, kind + truss::quoted(name)};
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
    if (op.no_password) return note(kAuthUsers, op.name, true);
    by_record.erase({kAuthUsers, op.name});
  }
  void operator()(const auth::UserDeleteRequest& op) { note(kAuthUsers, op.name, false); }
  void operator()(const auth::RoleAddRequest& op) { note(kAuthRoles, op.name, true); }
  void operator()(const auth::RoleDeleteRequest& op) { note(kAuthRoles, op.name, false); }
  void operator()(const auto&) {}

  raft::Index index{};       ///< of the entry that is being visited
  raft::Index last_alarm{};  ///< an alarm may have rejected the entries up to this one
  bool has_auth = false;     ///< authentication may have rejected everything but a lease's grant
  std::map<std::pair<BucketId, std::string>, Mention> by_record{};
};

/// etcd 3.4 changes leases, users and roles without advancing its consistent index. A record
/// therefore counts only if no entry after `applied` mentions it.
Result<std::string> find_wrong_record(OpenDb& db, const LastMentions& log, raft::Index applied) {
  TRUSS_ASSIGN(const auto alarms, schema::read_alarms(db.tx));
  TRUSS_ASSIGN(const bool auth_enabled, schema::read_auth_enabled(db.tx));
  if (!alarms.empty()) return std::string();
  for (const auto& [record, last] : log.by_record) {
    const bool needs_permission = record.first != BucketId::kLease || !last.adds;
    if (last.index > applied || last.index < log.last_alarm) continue;
    if (needs_permission && (auth_enabled || log.has_auth)) continue;
    TRUSS_ASSIGN(const auto value, db.get(record.first, record.second));
    const bool is_stored = value.has_value();
    if (is_stored == last.adds) continue;
    return fmt::format("it {} {}, which entry {} {}", is_stored ? "has" : "lacks", last.name,
                       last.index.value(), last.adds ? "adds" : "removes");
  }
  return std::string();
}

/// Returns the revisions of `range` that have no record.
Result<std::vector<schema::RevisionRange>> gaps_within(OpenDb& db, schema::RevisionRange range) {
  std::vector<schema::RevisionRange> out;
  std::int64_t seen = range.first - 1;
  const auto advance = [&](const schema::DecodedRevision& at, const auto&) {
    if (at.revision.main - 1 > seen) out.push_back({seen + 1, at.revision.main - 1});
    seen = at.revision.main;
    return Result<>();
  };
  TRUSS_TRY(db.each_record(advance, range));
  if (seen < range.last) out.push_back({seen + 1, range.last});
  return out;
}

/// Returns the revisions that the backup lacks and marks as compacted, as an incomplete salvage
/// does, although neither the WAL nor the `replaced` database records that compaction. If neither
/// shows where the last real compaction was, returns only the last such range.
Result<std::vector<schema::RevisionRange>> find_hidden_gaps(
    OpenDb& db, const std::set<std::int64_t>& compactions,
    const std::optional<schema::Summary>& replaced) {
  TRUSS_ASSIGN(const schema::Meta meta, schema::read_meta(db.tx));
  TRUSS_ASSIGN(const auto keys, db.find(BucketId::kKey));
  const std::int64_t claimed = meta.compacted().value_or(0);
  // Revision 1 has no records.
  const std::int64_t stored =
      std::max<std::int64_t>(1, replaced ? replaced->meta.compacted().value_or(0) : 0);
  if (!keys || claimed <= stored || compactions.contains(claimed)) return {};
  // A salvage marks its last missing revision, so a record at that revision rules a salvage out.
  TRUSS_ASSIGN(auto gaps, gaps_within(db, {claimed, claimed}));
  if (gaps.empty()) return gaps;
  const std::int64_t logged = *std::prev(compactions.upper_bound(claimed));
  TRUSS_ASSIGN(gaps, gaps_within(db, {std::max(stored, logged) + 1, claimed}));
  if (!replaced && logged == 0) gaps.erase(gaps.begin(), gaps.end() - 1);
  return gaps;
}

}  // namespace

Result<std::string> compare_backup(FileSystem& fs, raft::Index after,
                                   const std::optional<schema::Summary>& replaced,
                                   BackupPlan& plan) {
  const DataDir& dir = plan.evidence.paths;
  TRUSS_ASSIGN(const history::History past, history::read_history(fs, plan.evidence));
  TRUSS_ASSIGN(const std::string undeleted, find_undeleted_key(fs, dir, past));
  if (!undeleted.empty()) return undeleted;
  LastMentions log;
  std::set<std::int64_t> compactions = {0};
  TRUSS_TRY(each_entry(fs, dir, [&](const LogEntry& entry) {
    const LoggedRequest request = entry.request();
    if (const auto* op = std::get_if<apply::CompactionRequest>(&request))
      compactions.insert(op->revision);
    log.index = entry.index;
    if (entry.index > after) std::visit(log, request);
    return true;
  }));
  // An equal value proves nothing unless an entry that the backup has applied wrote it.
  const auto values = compare_values(fs, dir, past);
  if (!values || values->equal == 0 ||
      values->unchecked_through >= current_revision(*plan.evidence.db)) {
    plan.warnings.push_back(plan.backup +
                            ": no WAL entry confirms the writes in this backup, so a backup of "
                            "another cluster with the same member IDs would be accepted too");
  }
  TRUSS_ASSIGN(OpenDb db, OpenDb::read(fs, dir.db));
  TRUSS_ASSIGN(plan.missing, find_hidden_gaps(db, compactions, replaced));
  return find_wrong_record(db, log, past.applied);
}

}  // namespace truss::waltool
