#include "truss/waltool/backup_repair.h"

#include <algorithm>
#include <ranges>

#include "db_against_log.h"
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
