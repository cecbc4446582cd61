#include "truss/waltool/repair.h"

#include <algorithm>

#include "number.h"
#include "truss/apply/database_membership.h"
#include "truss/bolt/sound_root.h"
#include "truss/common/file_writes.h"
#include "truss/common/rename_over.h"
#include "truss/common/zeros.h"
#include "truss/snap/snap_file.h"
#include "truss/tool/unfinished.h"
#include "truss/wal/salvage.h"
#include "truss/waltool/known_members.h"
#include "truss/waltool/member_start.h"

namespace truss::waltool {
namespace {

using raft::Index;

/// Copies a file that the repair will change, and returns the path of the copy.
Result<std::string> keep_copy(FileSystem& fs, tool::Names& names, const std::string& path) {
  std::string kept = unused_path(fs, path + ".broken");
  TRUSS_TRY(copy_and_sync(fs, path, kept, ZeroChunks::kLeaveHoles));
  TRUSS_TRY(names.keep_owner(path, kept));
  TRUSS_TRY(fs.sync_dir(parent_path(path)));
  return kept;
}

/// Copies the WAL and the database, and returns the paths of the copies.
Result<std::vector<std::string>> keep_originals(FileSystem& fs, tool::Names& names,
                                                const DataDir& dir) {
  TRUSS_ASSIGN(const LogLock lock, LogLock::take(fs, dir));
  std::vector<std::string> kept = {free_name(fs, dir.wal + ".broken")};
  TRUSS_TRY(fs.make_dir(kept.front()));
  TRUSS_ASSIGN(const auto files, fs.list(dir.wal));
  for (const std::string& name : files) {
    if (!name.ends_with(".wal") && name != wal::kSyncRecordName) continue;
    TRUSS_TRY(copy_and_sync(fs, join_path(dir.wal, name), join_path(kept.front(), name),
                            ZeroChunks::kLeaveHoles));
  }
  TRUSS_TRY(fs.sync_dir(kept.front()));
  if (!dir.db.empty())
    TRUSS_TRY(copy_and_sync(fs, dir.db, kept.emplace_back(unused_path(fs, dir.db + ".broken")),
                            ZeroChunks::kLeaveHoles));
  for (const std::string& path : kept) {
    TRUSS_TRY(names.keep_owner(dir.wal, path));
    TRUSS_TRY(fs.sync_dir(parent_path(path)));
  }
  return kept;
}

Result<std::string> trim(FileSystem& fs, tool::Names& names, const Evidence& evidence,
                         std::uint64_t offset) {
  const std::string path = evidence.segments.back().path;
  TRUSS_ASSIGN(std::string kept, keep_copy(fs, names, path));
  TRUSS_ASSIGN(const auto file, fs.open(path, {.write = true}));
  TRUSS_ASSIGN(const std::uint64_t size, file->size());
  TRUSS_TRY(file->truncate(offset));
  TRUSS_TRY(file->sync());
  // The preallocated space lets the member write its WAL if it starts on a full disk. Fewer zeros
  // than a frame's length field has would be a torn write again.
  if (size >= offset + sizeof(std::uint64_t) && file->allocate(size)) TRUSS_TRY(file->sync());
  return kept;
}

/// A member on a small volume uses small segments, and one of the default size could fill it.
std::uint64_t rebuilt_segment_bytes(FileSystem& fs, const Evidence& evidence) {
  std::uint64_t largest = 1 << 20;
  for (const SegmentFacts& segment : evidence.segments) {
    largest = std::max(largest, fs.stat(segment.path).value_or(FileInfo()).size);
  }
  return std::min(largest, wal::Options().segment_bytes);
}

Result<std::string> rebuild(FileSystem& fs, tool::Names& names, Process& process,
                            const DataDir& dir, const Evidence& evidence,
                            const Judgement& judgement, LogLock& lock) {
  const RepairPlan& plan = judgement.repair;
  // The new WAL drops entries that the database covers. The member may have ended before it synced
  // the last transaction.
  if (!dir.db.empty() && exists(fs, dir.db)) {
    TRUSS_ASSIGN(const auto db, fs.open(dir.db, {}));
    TRUSS_TRY(db->sync_data());
  }
  std::optional<raft::ConfState> conf;
  for (const SnapFacts& snap : evidence.snaps)
    if (snap.readable && snap.mark == plan.base) conf = snap.conf_state;
  if (plan.new_snapshot) {
    const auto membership = apply::stored_membership(evidence.db.value_or(schema::Summary()));
    // An unusable file may have the name of the new one.
    const std::string path = join_path(dir.snap, snap::snap_file_name(plan.base));
    if (exists(fs, path)) TRUSS_TRY(keep_copy(fs, names, path));
    TRUSS_ASSIGN(conf, save_snapshot(fs, names, dir, plan.base, membership));
  }
  if (!names.check_exchangeable(dir.wal)) {
    // A mount point or a link cannot be exchanged, so its segments are replaced as a member does.
    std::vector<raft::Entry> entries;
    const auto source = entry_source(fs, dir, evidence, {plan.base.index + 1, plan.last});
    TRUSS_TRY(source([&](const raft::Entry& entry) {
      entries.push_back(entry);
      return Result<>();
    }));
    TRUSS_ASSIGN(const auto old, segments_of(fs, dir.wal));
    lock = {};  // rewrite() takes the locks itself.
    const wal::Rewrite contents{*evidence.identity, {plan.base, conf}, entries, plan.state};
    TRUSS_TRY(wal::rewrite(fs, dir.wal, contents, old));
    TRUSS_ASSIGN(const auto written, segments_of(fs, dir.wal));
    TRUSS_TRY(names.keep_owner(join_path(dir.wal, old.back().file_name() + ".corrupt"),
                               join_path(dir.wal, written.back().file_name())));
    return join_path(dir.wal, "*.wal.corrupt");
  }
  TRUSS_ASSIGN(auto log,
               NewLog::create(fs, names, process, dir, *evidence.identity, plan.base,
                              conf ? &*conf : nullptr, rebuilt_segment_bytes(fs, evidence)));
  TRUSS_TRY(log.copy(evidence, plan.last, false));
  TRUSS_TRY(log.finish(plan.state));
  std::string kept = free_name(fs, dir.wal + ".broken");
  TRUSS_TRY(log.put_in_place(kept));
  return kept;
}

/// Frees the disk reserve that a member has allocated past the end of its database. A truncation to
/// the present size does that without changing the contents. A failure only wastes space.
void release_reserve(FileSystem& fs, const std::string& db) {
  const auto file = fs.open(db, {.write = true});
  const auto size = file.and_then([](const auto& opened) { return opened->size(); });
  if (size) (void)(*file)->truncate(*size);
}

/// Gives files of the snap folder names ending in `.broken`.
Result<> put_aside(FileSystem& fs, const DataDir& dir, const std::vector<std::string>& names) {
  if (names.empty()) return {};
  for (const std::string& name : names) TRUSS_TRY(mark_broken(fs, dir, join_path(dir.snap, name)));
  return fs.sync_dir(dir.snap);
}

/// What only the last transaction has stays under another name.
Result<std::string> go_back(FileSystem& fs, tool::Names& names, const DataDir& dir) {
  TRUSS_ASSIGN(const auto root, bolt::find_sound_root(fs, dir.db));
  if (!root.older)
    return fail(Code::kFailedPrecondition,
                dir.db + ": the database changed after it was checked: run the command again");
  std::string kept = unused_path(fs, dir.db + ".broken");
  TRUSS_TRY(bolt::go_back_to(root, fs, dir.db, kept));
  TRUSS_TRY(names.keep_owner(dir.db, kept));
  return kept;
}

/// Gives the received db the name of the member's own.
Result<> adopt(FileSystem& fs, const DataDir& dir, raft::Index index) {
  const std::string received = join_path(dir.snap, snap::snap_db_file_name(index));
  TRUSS_TRY(rename_over(fs, received, DataDir::in_member(dir.member).db));
  return fs.sync_dir(dir.snap);
}

}  // namespace

Result<std::string> mark_broken(FileSystem& fs, const DataDir& dir, const std::string& path) {
  if (path == dir.db) release_reserve(fs, path);
  std::string kept = unused_path(fs, path + ".broken");
  TRUSS_TRY(fs.rename(path, kept));
  return kept;
}

std::vector<std::string> repair_steps(const DataDir& dir, const Evidence& evidence,
                                      const Judgement& judgement) {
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

Result<> check_repair(const DataDir& dir, const Evidence& evidence, const Judgement& judgement) {
  if (judgement.repair.end_loss == EndLoss::kUnrecorded) {
    const bool alone = known_members(evidence, judgement.former_members).is_single_member();
    const char* other_ways =
        alone ? "restore a newer backup"
              : "replace the member, start a Truss member on it to recover them from its peers";
    return fail(Code::kFailedPrecondition,
                dir.wal + ": the repair would give up any entries after " +
                    number(judgement.repair.last) + ", which may have been acknowledged; " +
                    other_ways + ", or accept that loss with --discard-lost");
  }
  if (judgement.repair.kind != RepairKind::kRebuild || !judgement.repair.new_snapshot ||
      !apply::stored_membership(evidence.db.value_or(schema::Summary())).members.empty())
    return {};
  return fail(Code::kFailedPrecondition,
              dir.db + ": cannot create a .snap file because the database lists no members");
}

Result<std::vector<std::string>> repair(FileSystem& fs, tool::Names& names, Process& process,
                                        const DataDir& dir, const Evidence& evidence,
                                        const Judgement& judgement,
                                        const AcceptedLosses& accepted) {
  const RepairPlan& plan = judgement.repair;
  auto steps = repair_steps(dir, evidence, judgement);
  if (plan.kind == RepairKind::kNone) return steps;
  if (plan.kind == RepairKind::kRefused)
    return fail(Code::kFailedPrecondition, dir.wal + ": " + steps.front());
  TRUSS_TRY(check_repair(dir, evidence, judgement));
  const tool::InterruptGuard guard;
  if (plan.kind == RepairKind::kRecover) {
    TRUSS_ASSIGN(const auto originals, keep_originals(fs, names, dir));
    for (const std::string& path : originals) steps.push_back("kept: " + path);
    TRUSS_TRY(repair_as_member(fs, names, process, dir, evidence, accepted));
    return steps;
  }
  TRUSS_ASSIGN(LogLock lock, LogLock::take(fs, dir));
  if (plan.end_loss == EndLoss::kRecorded) TRUSS_TRY(record_loss(fs, names, dir));
  std::string kept;
  if (plan.kind == RepairKind::kTrim) {
    TRUSS_ASSIGN(kept, trim(fs, names, evidence, plan.trim_offset));
  } else if (plan.kind == RepairKind::kGoBack) {
    TRUSS_ASSIGN(kept, go_back(fs, names, dir));
  } else if (plan.kind == RepairKind::kAdopt) {
    TRUSS_TRY(adopt(fs, dir, plan.base.index));
  } else if (plan.kind == RepairKind::kRebuild) {
    TRUSS_ASSIGN(kept, rebuild(fs, names, process, dir, evidence, judgement, lock));
    std::vector<std::string> aside = plan.aside;
    if (plan.new_snapshot) std::erase(aside, snap::snap_file_name(plan.base));
    TRUSS_TRY(put_aside(fs, dir, aside));
  }
  if (!kept.empty()) steps.push_back("kept: " + kept);
  if (!plan.members.empty()) {
    TRUSS_ASSIGN(kept, correct_member_list(fs, names, process, dir, plan.members));
    steps.push_back("kept: " + kept);
  }
  if (!judgement.before_3_7.empty()) steps.push_back(judgement.before_3_7);
  return steps;
}

}  // namespace truss::waltool
