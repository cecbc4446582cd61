#include "truss/waltool/directory.h"

#include "truss/bolt/meta_pages.h"
#include "truss/bolt/sound_root.h"
#include "truss/common/check.h"
#include "truss/common/file_writes.h"
#include "truss/common/json_writer.h"
#include "truss/waltool/input_kind.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/repair.h"
#include "truss/waltool/wal_tail.h"

namespace truss::waltool {
namespace {

/// Returns the database on which the member would start, and the entries that it would apply. The
/// result has no `evidence.db` if the member would replay the WAL on an empty database.
Result<WalTail> tail_at_start(FileSystem& fs, const Evidence& e) {
  if (e.member_ends_at(Case::kReceivedDatabase) || e.may_be_newly_restored())
    return read_tail(fs, e.paths.member, e.paths.wal);
  const bool rolls_back = e.examination.previous && e.member_starts() && e.member->opens;
  WalTail tail{rolls_back ? e.rolled_back() : e, {}};
  if (!rolls_back && e.member_starts() && (!e.db || e.db_is(DatabaseCondition::kCorrupt)) &&
      e.has_whole_history()) {
    tail.evidence.db.reset();
    tail.plan.last = e.entries.last();
    return tail;
  }
  if (!tail.evidence.db) return fail(Code::kCorruption, "the database is missing or unreadable");
  tail.plan = plan_tail(tail.evidence);
  return tail;
}

Result<bool> may_create_revisions(FileSystem& fs, const WalTail& tail) {
  bool found = false;
  if (tail.plan.entries() == 0) return found;
  TRUSS_TRY(tail.entries(fs)([&](const raft::Entry& entry) {
    if (found) return Result<>();
    const LoggedRequest op =
        LogEntry{entry.index, entry.term, entry.type, entry.data.view()}.request();
    found = may_write_keys(op) || std::holds_alternative<apply::LeaseRevokeRequest>(op);
    return Result<>();
  }));
  return found;
}

Result<> copy_starting_database(FileSystem& fs, const WalTail& tail, const std::string& copy) {
  if (!tail.evidence.db) return OpenDb::edit(fs, copy).transform([](const auto&) {});
  if (tail.evidence.db_is(DatabaseCondition::kCorrupt))
    return fail(Code::kCorruption, "the database is corrupt");
  TRUSS_ASSIGN(const auto file, fs.open(tail.evidence.paths.db, {}));
  TRUSS_ASSIGN(const auto watch, bolt::CommitWatch::begin(*file));
  TRUSS_TRY(copy_and_sync(fs, tail.evidence.paths.db, copy, ZeroChunks::kLeaveHoles));
  if (watch.moved_on()) return fail(Code::kUnavailable, "the database keeps changing");
  if (!tail.evidence.examination.previous) return {};
  TRUSS_ASSIGN(const auto root, bolt::find_sound_root(fs, copy));
  return root.older ? bolt::go_back_to(root, fs, copy, copy + ".broken") : Result<>();
}

}  // namespace

Result<Evidence> Directory::read(Depth depth, const Progress& progress) {
  const auto lacks = [&](Depth part) { return depth_ < part && part <= depth; };
  if (lacks(Depth::kSnapDir) || lacks(Depth::kFiles)) {
    TRUSS_ASSIGN(evidence_, depth == Depth::kSnapDir ? gather_without_wal() : gather(progress));
    depth_ = std::min(depth, Depth::kFiles);
  }
  if (lacks(Depth::kDatabase)) TRUSS_TRY(examine_db(progress));
  if (lacks(Depth::kStart)) evidence_.member = forecast_member(*fs_, evidence_);
  depth_ = std::max(depth_, depth);
  return evidence_;
}

const Evidence& Directory::evidence() const {
  TRUSS_CHECK(depth_ > Depth::kNothing, "the directory has not been read");
  return evidence_;
}

Result<Evidence> Directory::evidence_for_edit() {
  TRUSS_ASSIGN(Evidence out, read(Depth::kStart));
  if (out.replica) TRUSS_TRY(reject_other_input(*fs_, out.dir, Code::kFailedPrecondition));
  if (!out.member_would(Outcome::kStarts)) out.member.reset();
  return out;
}

Result<std::int64_t> Directory::served_revision(const std::string& scratch) {
  TRUSS_TRY(read(Depth::kStart));
  FileSystem& fs = *fs_;
  TRUSS_ASSIGN(const WalTail tail, tail_at_start(fs, evidence_));
  TRUSS_ASSIGN(const bool writes, may_create_revisions(fs, tail));
  if (!writes) return current_revision(tail.evidence.db.value_or(schema::Summary()));
  TRUSS_TRY(fs.make_dir(scratch));
  const tool::Unfinished unfinished(scratch);
  const std::string copy = join_path(scratch, "db");
  const auto replayed = copy_starting_database(fs, tail, copy)
                            .and_then([&] { return apply_entries(fs, copy, tail.entries(fs)); })
                            .and_then([&] { return read_db(fs, copy); });
  TRUSS_TRY(remove_all(fs, scratch));
  return replayed.transform(current_revision);
}

std::vector<std::string> ignored_segments(FileSystem& fs, const DataDir& dir) {
  const auto read = segments_of(fs, dir.wal).value_or(std::vector<wal::SegmentName>());
  std::vector<std::string> out;
  for (const std::string& name : fs.list(dir.wal).value_or(std::vector<std::string>())) {
    if (name.ends_with(".wal") && std::ranges::count(read, name, &wal::SegmentName::file_name) == 0)
      out.push_back(printable(join_path(dir.wal, name)) +
                    ": not read, because its name is invalid or another segment takes its place");
  }
  return out;
}

Result<> check_reachable(FileSystem& fs, const DataDir& dir) {
  const DataDir paths = DataDir::in_member(dir.member);
  for (const std::string& path : {paths.snap, paths.db}) {
    if (dir.data.empty() || exists(fs, path)) continue;
    const auto names = fs.list(parent_path(path));
    if (names && std::ranges::count(*names, path.substr(path.rfind('/') + 1)) > 0 &&
        !exists(fs, path)) {
      return fail(Code::kNotFound, path +
                                       ": the target of this link cannot be reached: mount its "
                                       "volume, or remove the link if the target is lost");
    }
  }
  const auto record = fs.open(join_path(dir.wal, wal::kSyncRecordName), {});
  if (!record && !is_fault_of_file(record.error())) return Unexpected(record.error());
  return {};
}

std::vector<std::string> ignored_files(FileSystem& fs, const Evidence& evidence) {
  const DataDir& dir = evidence.paths;
  std::vector<std::string> out = ignored_segments(fs, dir);
  if (const std::string path = join_path(dir.wal, wal::kSyncRecordName);
      !evidence.synced && exists(fs, path))
    out.push_back(path +
                  ": the sync record is unreadable, so a lost end of the WAL may go unnoticed");
  const auto file = evidence.db ? fs.open(dir.db, {}).value_or(nullptr) : nullptr;
  if (!file) return out;
  const auto choice = bolt::choose_meta(bolt::read_head(*file).value_or(""), dir.db);
  if (choice && !choice->other_valid) {
    out.push_back(dir.db + ": meta page " + std::to_string(1 - choice->slot) +
                  " is unreadable, so transaction " + std::to_string(choice->meta.txid) +
                  " was read, which may not be the latest");
  }
  return out;
}

std::vector<std::string> unreadable_parts(const Evidence& evidence) {
  const DataDir& dir = evidence.paths;
  std::vector<std::string> out;
  if (!evidence.faults.empty())
    out.push_back(dir.wal +
                  ": parts of the WAL are unreadable and were left out; `walctl fsck` lists them");
  for (const SnapFacts& snap : evidence.snaps) {
    if (!snap.readable) out.push_back(join_path(dir.snap, snap.name) + ": left out: " + snap.error);
  }
  if (evidence.db_lost())
    out.push_back(dir.db + ": its keys were left out: " + evidence.database.error);
  return out;
}

}  // namespace truss::waltool
