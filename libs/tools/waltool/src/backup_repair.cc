#include "truss/waltool/backup_repair.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <ranges>
#include <variant>

#include "history/history.h"
#include "number.h"
#include "truss/common/file_writes.h"
#include "truss/common/forwarding_files.h"
#include "truss/common/own_files.h"
#include "truss/snap/image.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/input_kind.h"
#include "truss/waltool/known_members.h"
#include "truss/waltool/output_path.h"
#include "truss/waltool/refill.h"
#include "truss/waltool/repair.h"
#include "truss/waltool/value_check.h"

namespace truss::waltool {
namespace {

constexpr std::uint64_t kSmallestPageBytes = 512;

/// Shows the backup in the place of the member's database, so that the checks of `walctl fsck` can
/// run before any file changes. The `snap` directory need not exist.
class FilesWithBackup final : public ForwardingFileSystem {
 public:
  FilesWithBackup(FileSystem& files, const DataDir& dir, const std::string& backup)
      : ForwardingFileSystem(files), dir_(dir), backup_(backup) {}

  Result<std::unique_ptr<File>> open(const std::string& path, OpenOptions options) override {
    return files_.open(path == dir_.db ? backup_ : path, options);
  }
  Result<FileInfo> stat(const std::string& path) override {
    if (is_missing_snap_dir(path)) return FileInfo{.directory = true};
    return files_.stat(path == dir_.db ? backup_ : path);
  }
  Result<std::vector<std::string>> list(const std::string& path) override {
    if (is_missing_snap_dir(path)) return std::vector<std::string>();
    return files_.list(path);
  }

 private:
  bool is_missing_snap_dir(const std::string& path) {
    return path == dir_.snap && !exists(files_, path);
  }

  const DataDir& dir_;
  const std::string& backup_;
};

/// Whether the backup lists a member that the WAL or a `.snap` file names. Unlike mismatches_of(),
/// this check needs proof, so a corrupt WAL or a freshly restored database is no excuse.
bool shares_a_member(const Evidence& e) {
  std::set<std::uint64_t> ids = ids_in_log(e);
  for (const SnapFacts& snap : e.snaps)
    ids.insert_range(std::views::keys(member_ids(snap.conf_state)));
  return std::ranges::any_of(ids,
                             [&](std::uint64_t id) { return e.db->find_member(id) != nullptr; });
}

/// Returns why the database in `e` does not continue into the WAL, or an empty string.
std::string objection_to_backup(const Evidence& e, const Judgement& judgement, Index oldest) {
  const Index applied = e.applied();
  const std::string ends = "it ends at entry " + number(applied);
  if (!shares_a_member(e)) return "it comes from another cluster, because it lists other members";
  if (applied > e.entries.last()) {
    return ends + ", but the WAL ends at entry " + number(e.entries.last()) +
           ", so it is newer than the WAL or comes from another history";
  }
  if (applied < oldest) {
    return ends + ", but the WAL can continue only from entry " + number(oldest) +
           ", so the writes in between would be missing";
  }
  if (!judgement.mismatches.empty()) return judgement.mismatches.front().why;
  if (e.database.goes_unnoticed())
    return "it is corrupt or comes from another history: " + e.database.error;
  if (e.examination.doubt != Examination::Doubt::kNone)
    return "it comes from another history, because it has none of the WAL's writes";
  // mismatches_of() compares only committed entries, and etcd 3.4 stores no term.
  if (applied > e.state.commit) {
    const bool has_term = e.db->membership.cluster_version >= "3.5";
    if (has_term && e.contradicts({applied, raft::Term(e.db->meta.term)}))
      return ends + ", which has another term in the WAL";
    if (!has_term && !known_members(e).is_sole_voter()) {
      return ends + " and records no term, but the WAL is committed only up to entry " +
             number(e.state.commit) + ", so a leader may have replaced its later entries";
    }
  }
  if (judgement.repair.kind == RepairKind::kRefused)
    return "the directory would still be " + verdict_name(judgement.verdict) + ": " +
           judgement.why.front();
  return {};
}

Unexpected reject_backup(const std::string& backup, const std::string& why) {
  return fail(Code::kFailedPrecondition, backup + ": this backup does not continue into the WAL: " +
                                             why + "; nothing was changed");
}

Result<> check_kind_of_backup(FileSystem& fs, const std::string& backup) {
  const auto file = fs.stat(backup);
  if (!file) return Unexpected(with_input_kind(fs, backup, file.error()));
  if (!file->directory && file->size > 0) return reject_other_input(fs, backup, Code::kCorruption);
  if (file->directory) TRUSS_TRY(reject_other_input(fs, backup, Code::kInvalidArgument));
  return fail(Code::kInvalidArgument,
              backup + ": --backup needs a snapshot or a database file, but this is " +
                  (file->directory ? "a directory" : "empty or a pipe"));
}

Result<std::string> check_missing_records(const BackupPlan& plan, bool accepted) {
  const std::string finding =
      plan.backup +
      (plan.missing.empty()
           ? ": this file comes from a salvage that has lost or may have lost records; the "
             "affected keys stay missing or outdated"
           : ": revisions missing above the member's last known compaction: " +
                 revision_ranges_text(plan.missing) +
                 "; the keys that they changed stay missing or outdated");
  if (known_members(plan.evidence, plan.judgement.former_members).other_voters() > 0) {
    return fail(Code::kFailedPrecondition,
                finding +
                    ", so this member would differ from its peers. Use a complete backup, or "
                    "replace the member");
  }
  if (!accepted)
    return fail(Code::kFailedPrecondition,
                finding + ". Use a complete backup, or accept that loss with --discard-lost");
  const std::uint64_t count =
      std::max(count_revisions(plan.missing), plan.mark ? plan.mark->revisions : 0);
  return finding + " (revisions that --discard-lost gives up: " +
         (count > 0 ? std::to_string(count) : "unknown") + ")";
}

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

/// Looks for an entry that the backup of `plan` must have applied, but whose effect it lacks: a
/// deleted key, or a lease, user or role that was added or removed. compare_values() checks the
/// puts. Only the entries after `after` count, and the WAL must have all of them. Also fills
/// `plan.missing`, with the help of the `replaced` database, and may add a warning.
/// Returns a description of the contradiction, or an empty string. *Errors:* kCorruption; I/O.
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

}  // namespace

std::optional<Index> oldest_usable_backup(const Evidence& e, const Judgement& judgement) {
  if (!e.identity || e.is_wal_only() || e.lost_data || e.ends_before_sync ||
      e.holds_lost_writes() || e.segments.back().records == 0 ||
      std::ranges::any_of(e.faults, &Fault::gave_up)) {
    return std::nullopt;
  }
  // The index of a file from another history proves nothing about this WAL.
  const Index needed =
      judgement.mismatches.empty() ? judgement.needed : std::max(e.state.commit, e.synced_through);
  Index oldest = std::max({Index(1), superseded_through(e), founded_through(e)});
  // With --force-new-cluster, etcd discards entries that the database may already have applied.
  for (const auto& [index, change] : e.conf_changes)
    if (is_forced(change)) oldest = std::max(oldest, index);
  if (oldest >= needed) return oldest;
  const std::vector<IndexRange> gaps = e.entries.not_good({oldest + 1, needed});
  if (gaps.empty()) return oldest;
  return gaps.back().last < needed ? std::optional(gaps.back().last) : std::nullopt;
}

Result<BackupPlan> plan_backup_repair(FileSystem& fs, const Evidence& evidence,
                                      const Judgement& judgement, const std::string& backup) {
  const DataDir& dir = evidence.paths;
  if (evidence.replica) TRUSS_TRY(reject_other_input(fs, dir.wal, Code::kFailedPrecondition));
  if (evidence.is_wal_only()) {
    return fail(Code::kFailedPrecondition,
                dir.wal + ": --backup needs a data directory: pass one, and this WAL as --wal-dir");
  }
  TRUSS_TRY(check_kind_of_backup(fs, backup));
  const auto oldest = oldest_usable_backup(evidence, judgement);
  if (!oldest) return reject_backup(backup, "the end of the WAL is lost or unreadable");
  TRUSS_ASSIGN(const snap::ImageInfo image, snap::verify_image(fs, backup));
  // A database consists of whole pages, so the rest is what remains of a snapshot's hash.
  if (image.image_bytes % kSmallestPageBytes != 0)
    return fail(Code::kCorruption, backup + ": the backup is truncated; choose another one");

  BackupPlan plan{backup, image.image_bytes};
  DataDir paths = DataDir::in_member(dir.member);
  paths.wal = dir.wal;
  FilesWithBackup files(fs, paths, backup);
  Evidence& with = plan.evidence;
  TRUSS_ASSIGN(with, Directory(files, paths).read(Depth::kStart));
  if (!with.db || with.db_is(DatabaseCondition::kCorrupt) || with.examination.previous)
    return fail(Code::kCorruption, backup + ": the backup is unusable: " + with.database.error);
  plan.judgement = judge(with);
  plan.discards_end = is_alone_with_corrupt_end(with, plan.judgement);
  if (plan.discards_end) {
    with.member.reset();  // Without the member's refusal, judge() plans to cut that end off.
    plan.judgement = judge(with);
  }
  if (const std::string why = objection_to_backup(with, plan.judgement, *oldest); !why.empty())
    return reject_backup(backup, why);
  TRUSS_ASSIGN(const auto file, fs.open(backup, {}));
  TRUSS_ASSIGN(plan.mark, read_salvage_mark(*file));
  if (!image.hashed && with.examination.lacks_checksums) {
    plan.warnings.push_back(backup +
                            ": this file has neither a hash nor checksums, so a corrupt value "
                            "that is older than the WAL would go unnoticed");
  }
  TRUSS_ASSIGN(const std::string missing, compare_backup(files, *oldest, evidence.db, plan));
  if (!missing.empty()) return reject_backup(backup, "it comes from another history: " + missing);
  return plan;
}

Result<std::vector<std::string>> check_backup_losses(const BackupPlan& plan, bool accepted) {
  std::vector<std::string> lines;
  if (plan.mark || !plan.missing.empty()) {
    TRUSS_ASSIGN(lines.emplace_back(), check_missing_records(plan, accepted));
  }
  if (plan.discards_end) {
    TRUSS_ASSIGN(lines.emplace_back(),
                 check_corrupt_end(plan.evidence, plan.judgement.repair.last, accepted));
  }
  return lines;
}

std::string backup_step(const BackupPlan& plan) {
  return "copy " + plan.backup + " (revision " +
         std::to_string(current_revision(*plan.evidence.db)) + ", entry " +
         number(plan.evidence.applied()) + ") to " + plan.evidence.paths.db +
         "; the next start replays the WAL from there to entry " +
         number(plan.judgement.repair.last);
}

Result<std::string> install_backup(const Services& env, const BackupPlan& plan) {
  FileSystem& fs = env.fs;
  const DataDir& dir = plan.evidence.paths;
  TRUSS_ASSIGN(const LogLock lock, LogLock::take(fs, dir));
  for (const std::string& path : {dir.member, dir.snap}) {
    if (exists(fs, path)) continue;
    TRUSS_TRY(fs.make_dir(path));
    TRUSS_TRY(env.names.keep_owner(dir.wal, path));
    TRUSS_TRY(fs.sync_dir(parent_path(path)));
  }
  // etcd and Truss remove a file with this name at startup.
  const std::string temporary = dir.db + ".tmp.repair";
  const tool::Unfinished unfinished(temporary);
  const auto copy = [&]() -> Result<> {
    TRUSS_ASSIGN(const auto file, create_anew(fs, temporary));
    TRUSS_TRY(copy_file(fs, plan.backup, *file));
    TRUSS_TRY(file->truncate(plan.database_bytes));
    if (plan.mark) TRUSS_TRY(write_salvage_mark(*file, std::nullopt));
    TRUSS_TRY(env.names.keep_owner(dir.wal, temporary));
    return file->sync();
  };
  if (const Result<> copied = copy(); !copied) {
    (void)fs.remove(temporary);
    return Unexpected(without_temporary(copied.error(), temporary, plan.backup, dir.db));
  }
  const tool::InterruptGuard guard;
  std::string kept;
  if (exists(fs, dir.db)) {
    TRUSS_ASSIGN(kept, mark_broken(fs, dir, dir.db));
    TRUSS_TRY(fs.sync_dir(dir.snap));
  }
  TRUSS_TRY(fs.rename(temporary, dir.db));
  TRUSS_TRY(fs.sync_dir(dir.snap));
  return kept;
}

}  // namespace truss::waltool
