#include "truss/waltool/repair.h"

#include <algorithm>

#include "number.h"
#include "truss/apply/database_membership.h"
#include "truss/bolt/sound_root.h"
#include "truss/common/file_writes.h"
#include "truss/common/rename_over.h"
#include "truss/snap/snap_file.h"
#include "truss/wal/salvage.h"
#include "truss/waltool/known_members.h"
#include "truss/waltool/member_start.h"

namespace truss::waltool {
namespace {

/// Carries out one RepairPlan, and adds the paths of the files that it keeps to `steps`.
struct Repair : Services {
  const Evidence& evidence;
  const RepairPlan& plan;
  std::vector<std::string>& steps;
  const DataDir& dir = evidence.paths;

  Result<> run(const AcceptedLosses& accepted) const {
    TRUSS_ASSIGN(LogLock lock, LogLock::take(fs, dir));
    if (plan.kind == RepairKind::kRecover) {
      TRUSS_TRY(keep_originals());
      lock = {};  // The member's code takes the locks itself.
      return repair_as_member(*this, evidence, accepted);
    }
    if (plan.end_loss == EndLoss::kRecorded) TRUSS_TRY(record_loss(*this, dir));
    if (plan.kind == RepairKind::kTrim) TRUSS_TRY(trim());
    if (plan.kind == RepairKind::kGoBack) TRUSS_TRY(go_back());
    if (plan.kind == RepairKind::kAdopt) TRUSS_TRY(adopt());
    if (plan.kind == RepairKind::kRebuild)
      TRUSS_TRY(rebuild(lock).and_then([&] { return put_aside(); }));
    if (plan.members.empty()) return {};
    TRUSS_ASSIGN(const std::string old_list, correct_member_list(*this, dir, plan.members));
    kept(old_list);
    return {};
  }

  /// Reports `path` as kept, and returns it.
  std::string kept(std::string path) const {
    steps.push_back("kept: " + path);
    return path;
  }
  std::string broken_name(const std::string& path) const {
    return unused_path(fs, path + ".broken");
  }

  /// Copies a file that the repair will change. The copy gets the owner of `like`.
  Result<> keep_copy(const std::string& path, const std::string& copy,
                     const std::string& like) const {
    TRUSS_TRY(copy_and_sync(fs, path, copy, ZeroChunks::kLeaveHoles));
    TRUSS_TRY(names.keep_owner(like, copy));
    return fs.sync_dir(parent_path(copy));
  }

  /// Copies the WAL and the database.
  Result<> keep_originals() const {
    const std::string copy = kept(free_name(fs, dir.wal + ".broken"));
    TRUSS_TRY(fs.make_dir(copy));
    TRUSS_ASSIGN(const auto files, fs.list(dir.wal));
    for (const std::string& name : files) {
      if (!name.ends_with(".wal") && name != wal::kSyncRecordName) continue;
      TRUSS_TRY(copy_and_sync(fs, join_path(dir.wal, name), join_path(copy, name),
                              ZeroChunks::kLeaveHoles));
    }
    TRUSS_TRY(fs.sync_dir(copy));
    TRUSS_TRY(names.keep_owner(dir.wal, copy));
    TRUSS_TRY(fs.sync_dir(parent_path(copy)));
    return dir.db.empty() ? Result<>() : keep_copy(dir.db, kept(broken_name(dir.db)), dir.wal);
  }

  Result<> trim() const {
    const std::string& path = evidence.segments.back().path;
    TRUSS_TRY(keep_copy(path, kept(broken_name(path)), path));
    TRUSS_ASSIGN(const auto file, fs.open(path, {.write = true}));
    TRUSS_ASSIGN(const std::uint64_t size, file->size());
    TRUSS_TRY(file->truncate(plan.trim_offset));
    TRUSS_TRY(file->sync());
    // The preallocated space lets the member write its WAL if it starts on a full disk. Fewer zeros
    // than a frame's length field has would be a torn write again.
    const bool allocated = size >= plan.trim_offset + sizeof(std::uint64_t) && file->allocate(size);
    return allocated ? file->sync() : Result<>();
  }

  Result<> rebuild(LogLock& lock) const {
    // The new WAL drops entries that the database covers. The member may have ended before it
    // synced the last transaction.
    if (!dir.db.empty() && exists(fs, dir.db)) {
      TRUSS_ASSIGN(const auto db, fs.open(dir.db, {}));
      TRUSS_TRY(db->sync_data());
    }
    NewLog log{*evidence.identity, {plan.base, {}}, plan.last, plan.state, 1 << 20};
    for (const SnapFacts& snap : evidence.snaps)
      if (snap.readable && snap.mark == plan.base) log.base.conf_state = snap.conf_state;
    if (plan.new_snapshot) {
      const auto membership = apply::stored_membership(evidence.db.value_or(schema::Summary()));
      // An unusable file may have the name of the new one.
      const std::string path = join_path(dir.snap, snap::snap_file_name(plan.base));
      if (exists(fs, path)) TRUSS_TRY(keep_copy(path, broken_name(path), path));
      TRUSS_ASSIGN(log.base.conf_state, save_snapshot(*this, dir, plan.base, membership));
    }
    if (!names.check_exchangeable(dir.wal)) return rewrite_in_place(log, lock);
    // A member on a small volume uses small segments, and one of the default size could fill it.
    for (const SegmentFacts& segment : evidence.segments)
      log.segment_bytes =
          std::clamp(segment.file_bytes, log.segment_bytes, wal::Options().segment_bytes);
    TRUSS_ASSIGN(const tool::Unfinished unfinished, log.write(*this, evidence));
    return NewLog::put_in_place(*this, dir, kept(free_name(fs, dir.wal + ".broken")));
  }

  /// A mount point or a link cannot be exchanged, so its segments are replaced as a member does.
  Result<> rewrite_in_place(const NewLog& log, LogLock& lock) const {
    std::vector<raft::Entry> entries;
    TRUSS_TRY(entry_source(fs, evidence, {plan.base.index + 1, plan.last})([&](const auto& entry) {
      entries.push_back(entry);
      return Result<>();
    }));
    TRUSS_ASSIGN(const auto old, segments_of(fs, dir.wal));
    lock = {};  // rewrite() takes the locks itself.
    TRUSS_TRY(wal::rewrite(fs, dir.wal, {log.identity, log.base, entries, log.state}, old));
    TRUSS_ASSIGN(const auto written, segments_of(fs, dir.wal));
    kept(join_path(dir.wal, "*.wal.corrupt"));
    return names.keep_owner(join_path(dir.wal, old.back().file_name() + wal::kCorruptSuffix),
                            join_path(dir.wal, written.back().file_name()));
  }

  /// Gives the useless files of the snap folder names ending in `.broken`.
  Result<> put_aside() const {
    for (const std::string& name : plan.aside) {
      if (!plan.new_snapshot || name != snap::snap_file_name(plan.base))
        TRUSS_TRY(mark_broken(fs, dir, join_path(dir.snap, name)));
    }
    return plan.aside.empty() ? Result<>() : fs.sync_dir(dir.snap);
  }

  /// What only the last transaction has stays under another name.
  Result<> go_back() const {
    TRUSS_ASSIGN(const auto root, bolt::find_sound_root(fs, dir.db));
    if (!root.older)
      return fail(Code::kFailedPrecondition,
                  dir.db + ": the database changed after it was checked: run the command again");
    const std::string pages = kept(broken_name(dir.db));
    TRUSS_TRY(bolt::go_back_to(root, fs, dir.db, pages));
    return names.keep_owner(dir.db, pages);
  }

  /// Gives the received db the name of the member's own.
  Result<> adopt() const {
    const std::string received = join_path(dir.snap, snap::snap_db_file_name(plan.base.index));
    TRUSS_TRY(rename_over(fs, received, DataDir::in_member(dir.member).db));
    return fs.sync_dir(dir.snap);
  }
};

}  // namespace

Result<std::string> mark_broken(FileSystem& fs, const DataDir& dir, const std::string& path) {
  // A truncation to the present size frees the disk reserve that a member has allocated past the
  // end of its database, without changing the contents. A failure only wastes space.
  if (const auto file = path == dir.db ? fs.open(path, {.write = true}).value_or(nullptr) : nullptr)
    (void)file->size().and_then([&](std::uint64_t size) { return file->truncate(size); });
  std::string kept = unused_path(fs, path + ".broken");
  TRUSS_TRY(fs.rename(path, kept));
  return kept;
}

std::vector<std::string> repair_steps(const Evidence& evidence, const Judgement& judgement) {
  const DataDir& dir = evidence.paths;
  const RepairPlan& plan = judgement.repair;
  std::vector<std::string> out;
  if (plan.end_loss == EndLoss::kRecorded)
    out.push_back("write " + dir.lost_data() +
                  ", so that the member fetches any lost entries from its peers before it serves");
  switch (plan.kind) {
    case RepairKind::kNone:
      out.emplace_back("nothing to do");
      break;
    case RepairKind::kRefused:
      out.push_back("cannot repair: the fsck verdict is " + verdict_name(judgement.verdict));
      break;
    case RepairKind::kTrim:
      out.push_back("copy " + evidence.segments.back().path + " to a name ending in .broken");
      out.push_back("truncate the segment at offset " + std::to_string(plan.trim_offset) +
                    ", after entry " + number(plan.last));
      break;
    case RepairKind::kRebuild:
      if (plan.new_snapshot) {
        out.push_back("write " + join_path(dir.snap, snap::snap_file_name(plan.base)) +
                      " with the member list from the database");
      }
      out.push_back("write a new WAL (snapshot index " + number(plan.base.index) + ", last index " +
                    number(std::max(plan.last, plan.base.index)) + ")");
      out.push_back("replace " + dir.wal + " with the new WAL, and keep the old one as " + dir.wal +
                    ".broken.N, or as *.wal.corrupt inside it if it is a mount point or a link");
      for (const std::string& name : plan.aside)
        out.push_back("rename " + join_path(dir.snap, name) + " to a name ending in .broken");
      break;
    case RepairKind::kGoBack:
      out.push_back("roll back the last transaction of " + dir.db);
      if (plan.then_repairs_wal)
        out.push_back("then repair the WAL, up to entry " + number(plan.last));
      break;
    case RepairKind::kAdopt:
      out.push_back("rename " + join_path(dir.snap, snap::snap_db_file_name(plan.base.index)) +
                    ", the database received with the newest snapshot, to db");
      break;
    case RepairKind::kRecover:
      out.emplace_back("copy the database and the WAL to names ending in .broken");
      out.emplace_back(
          "combine the intact parts of the database and the WAL, as a Truss member does");
      break;
    case RepairKind::kMembers:
      break;
  }
  if (!plan.members.empty())
    out.push_back("correct the member list in " + dir.db + ", which " +
                  drift_text(evidence, plan.members));
  return out;
}

Result<> check_repair(const Evidence& evidence, const Judgement& judgement) {
  if (judgement.repair.end_loss == EndLoss::kUnrecorded) {
    const bool alone = known_members(evidence, judgement.former_members).is_single_member();
    const char* other_ways =
        alone ? "restore a newer backup"
              : "replace the member, start a Truss member on it to recover them from its peers";
    return fail(Code::kFailedPrecondition,
                evidence.paths.wal + ": the repair would give up any entries after " +
                    number(judgement.repair.last) + ", which may have been acknowledged; " +
                    other_ways + ", or accept that loss with --discard-lost");
  }
  if (judgement.repair.kind != RepairKind::kRebuild || !judgement.repair.new_snapshot ||
      !apply::stored_membership(evidence.db.value_or(schema::Summary())).members.empty())
    return {};
  return fail(
      Code::kFailedPrecondition,
      evidence.paths.db + ": cannot create a .snap file because the database lists no members");
}

Result<std::vector<std::string>> repair(const Services& env, const Evidence& evidence,
                                        const Judgement& judgement,
                                        const AcceptedLosses& accepted) {
  const RepairPlan& plan = judgement.repair;
  auto steps = repair_steps(evidence, judgement);
  if (plan.kind == RepairKind::kNone) return steps;
  if (plan.kind == RepairKind::kRefused)
    return fail(Code::kFailedPrecondition, evidence.paths.wal + ": " + steps.front());
  TRUSS_TRY(check_repair(evidence, judgement));
  const tool::InterruptGuard guard;
  TRUSS_TRY((Repair{env, evidence, plan, steps}.run(accepted)));
  if (plan.kind != RepairKind::kRecover && !judgement.before_3_7.empty())
    steps.push_back(judgement.before_3_7);
  return steps;
}

}  // namespace truss::waltool
