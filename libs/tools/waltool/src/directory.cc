#include "truss/waltool/directory.h"

#include "request.h"
#include "truss/bolt/bolt.h"
#include "truss/bolt/meta_pages.h"
#include "truss/bolt/sound_root.h"
#include "truss/common/check.h"
#include "truss/common/file_writes.h"
#include "truss/tool/unfinished.h"
#include "truss/waltool/input_kind.h"
#include "truss/waltool/member_start.h"
#include "truss/waltool/repair.h"
#include "truss/waltool/wal_tail.h"

namespace truss::waltool {
namespace {

/// Returns the database on which the member would start, and the entries that it would apply. The
/// result has no `evidence.db` if the member would replay the WAL on an empty database.
Result<WalTail> tail_at_start(FileSystem& fs, const DataDir& dir, const Evidence& e) {
  WalTail tail{dir, e, {}};
  const bool starts = e.member && e.member->outcome <= Outcome::kRepairs;
  if (e.member_ends_at(Case::kReceivedDatabase) || e.may_be_newly_restored())
    return read_tail(fs, dir.member, dir.wal);
  if (e.examination.previous && starts && e.member->opens) {
    tail.evidence.db = e.examination.previous;
    tail.evidence.database = {DatabaseCondition::kReadable};
    tail.evidence.examination.mismatch.clear();
  } else if (starts && (!e.db || e.db_is(DatabaseCondition::kCorrupt)) &&
             founded_through(e) == raft::Index() &&
             e.entries.good_through(raft::Index()) == e.entries.last()) {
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
  const auto entries =
      entry_source(fs, tail.dir, tail.evidence, {tail.plan.applied + 1, tail.plan.last});
  TRUSS_TRY(entries([&](const raft::Entry& entry) {
    if (found || entry.type != raft::EntryType::kNormal) return Result<>();
    const LoggedRequest op = decode_request(entry.data.view());
    found = may_write_keys(op) || std::holds_alternative<apply::LeaseRevokeRequest>(op);
    return Result<>();
  }));
  return found;
}

Result<> copy_starting_database(FileSystem& fs, const WalTail& tail, const std::string& copy) {
  if (!tail.evidence.db)
    return bolt::DB::open(fs, copy, {.page_checksums = false}).transform([](const auto&) {});
  if (tail.evidence.db_is(DatabaseCondition::kCorrupt))
    return fail(Code::kCorruption, "the database is corrupt");
  TRUSS_ASSIGN(const auto file, fs.open(tail.dir.db, {}));
  TRUSS_ASSIGN(const auto watch, bolt::CommitWatch::begin(*file));
  TRUSS_TRY(copy_and_sync(fs, tail.dir.db, copy, ZeroChunks::kLeaveHoles));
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
  if (lacks(Depth::kStart)) evidence_.member = forecast_member(*fs_, paths_, evidence_);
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
  TRUSS_ASSIGN(const WalTail tail, tail_at_start(fs, paths_, evidence_));
  TRUSS_ASSIGN(const bool writes, may_create_revisions(fs, tail));
  if (!writes) return current_revision(tail.evidence.db.value_or(schema::Summary()));
  TRUSS_TRY(fs.make_dir(scratch));
  const tool::Unfinished unfinished(scratch);
  const std::string copy = join_path(scratch, "db");
  const auto replayed = copy_starting_database(fs, tail, copy)
                            .and_then([&] { return apply_tail(fs, tail, fs, copy); })
                            .and_then([&] { return read_db(fs, copy); });
  TRUSS_TRY(remove_all(fs, scratch));
  return replayed.transform(current_revision);
}

}  // namespace truss::waltool
