#include <algorithm>

#include "truss/tool/next.h"
#include "truss/tool/piped_input.h"
#include "truss/waltool/advice.h"
#include "truss/waltool/backup_repair.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/repair.h"

// Collects the input for advise(), which tells the operator what to do with corrupt files. Evidence
// is what the files contain, and a Judgement is walctl's verdict on them. member_would() and
// member_ends_at() test the outcome and the last step of a simulated start of a Truss member.
namespace truss::waltool {
namespace {

/// Keeps a command from parsing the path as an option.
std::string as_operand(const std::string& path) {
  return path.starts_with('-') ? "./" + path : path;
}

/// Returns the files of the member at `s.dir`. If `s.dir` is a file that is not named `db`, it
/// belongs to no member, and only the WAL directory can be set.
DataDir member_at(FileSystem& fs, const Situation& s) {
  DataDir own = datadir::find(fs, s.dir);
  const bool is_file = !fs.stat(s.dir).value_or(FileInfo()).directory;
  if (is_file && s.dir != "db" && !s.dir.ends_with("/db")) own = {};
  if (!s.wal_dir.empty()) own.wal = s.wal_dir;
  return own;
}

std::string rename_to_old(FileSystem& fs, std::string dir) {
  while (dir.size() > 1 && dir.ends_with('/')) dir.pop_back();
  return tool::command_line({"mv", dir, unused_path(fs, dir + ".old")});
}

Situation with_paths(FileSystem& fs, const GivenPaths& given) {
  Situation s{.dir = as_operand(given.path),
              .wal_dir = as_operand(separate_wal_dir(fs, given.path, given.wal_dir))};
  const DataDir own = member_at(fs, s);
  s.db = own.db.empty() ? s.dir : own.db;
  s.has_wal = !own.wal.empty() && wal::has_wal(fs, own.wal);
  s.ran_truss = !own.member.empty() && exists(fs, own.wal_location());
  // Only `member` is renamed, because the data directory itself may be a mount point.
  const std::string member = own.member.empty() ? DataDir::at(s.dir).member : own.member;
  if (exists(fs, member) && (member == "member" || member.ends_with("/member"))) {
    s.retire = rename_to_old(fs, member);
  }
  // New files are placed next to the data directory, even if the operator has named a part of it.
  std::string near = own.member.ends_with("/member") ? parent_path(own.member)
                     : own.member.empty()            ? s.dir
                                                     : own.member;
  if (near == "." || near.ends_with("..")) near = join_path(near, "data");
  s.salvaged = unused_path(fs, as_operand(tool::beside(near, ".salvaged")));
  s.restored = unused_path(fs, as_operand(tool::beside(near, ".restored")));
  return s;
}

Situation::Database state_of_database(const Evidence& e) {
  using enum Situation::Database;
  if (!e.has_db() || e.db_is(DatabaseCondition::kEmpty) || e.db_is(DatabaseCondition::kOtherFile))
    return kMissing;
  if (!e.has_usable_db()) return kCorrupt;
  return e.entries.last() > e.applied() ? kBehindWal : kCurrent;
}

/// Estimates whether replaying the whole WAL on an empty database keeps more data than the present
/// database has.
Situation::Replay result_of_replay(const Evidence& e) {
  using enum Situation::Replay;
  const raft::Index last = e.entries.last();
  // The WAL lacks keys if the cluster was restored from a backup, or if entries are missing.
  if (!e.has_whole_history() || last < e.state.commit) return kIncomplete;
  // A restore resets the consistent index, so only the revision shows how much the database holds.
  const bool more = (last > e.applied() || (last == e.applied() && !e.was_forced())) &&
                    last.value() > static_cast<std::uint64_t>(e.db->revision);
  return more ? kKeepsMore : kMayKeepLess;
}

void describe_mismatch(FileSystem& fs, const Evidence& e, const Mismatch& first, Situation& s) {
  const DataDir own = datadir::find(fs, s.dir);
  s.file = first.snap.empty() ? s.db : join_path(own.snap, first.snap);
  s.aside = unused_path(fs, s.file + ".broken");
  s.finding = !s.wal_dir.empty() && !own.wal.empty() ? Finding::kWrongWalDir
              : first.snap.empty()                   ? Finding::kForeignDatabase
                                                     : Finding::kForeignSnapFile;
  if (s.finding != Finding::kForeignDatabase) return;
  s.was_forced = e.was_forced();
  s.replay = result_of_replay(e);
  s.may_be_newly_restored = e.may_be_newly_restored();
}

}  // namespace

Situation situation_of(FileSystem& fs, const GivenPaths& given, const Evidence& e,
                       const Judgement& judgement) {
  Situation s = with_paths(fs, given);
  s.members = known_members(e, judgement.former_members);
  s.saw_only_wal = e.is_wal_only() && !e.replica;
  s.lacks_space = !e.full_volumes.empty();
  s.repair_hides_loss = judgement.repair.end_loss == EndLoss::kUnrecorded;
  if (judgement.repair.kind != RepairKind::kRefused && !s.repair_hides_loss) {
    if (judgement.repair.kind != RepairKind::kNone) s.finding = Finding::kRepairable;
    if ((e.lost_data || judgement.repair.end_loss == EndLoss::kRecorded) &&
        e.member_would(Outcome::kNeedsPeers))
      s.finding = Finding::kLacksEntries;
    return s;
  }
  // The operator must first compare both sides, which the member's own message explains.
  s.holds_lost_writes = e.holds_lost_writes();
  if (s.holds_lost_writes) return s;
  s.finding = e.replica ? Finding::kDamagedReplica : Finding::kLoss;
  s.has_wal = true;
  s.ran_truss = e.synced || (s.ran_truss && !(e.db && e.db->foreign));
  s.database = state_of_database(e);
  s.applied = e.examination.previous ? e.rolled_back().applied() : e.applied();
  s.only_refused = e.member_ends_at(Case::kUnusable) && e.db && e.faults.empty() &&
                   judgement.refusal.empty() && !judgement.lacks_entries() &&
                   judgement.mismatches.empty();
  s.recovers_from_peers = e.member_would(Outcome::kNeedsPeers);
  s.rolls_back = e.member_ends_at(Case::kCorruptTransaction) && judgement.mismatches.empty() &&
                 e.entries.last() >= judgement.needed;
  if (e.member_ends_at(Case::kNoCopy) && e.member->last_index > raft::Index())
    s.first_lost = e.member->last_index + 1;
  s.unpack = e.unpack_db;
  if (s.repair_hides_loss) return s;  // No backup has the end of the WAL.
  // A backup helps if the database is unusable, or is too old for an intact WAL.
  if (!e.has_usable_db() || !judgement.mismatches.empty() ||
      (e.faults.empty() && judgement.lacks_entries())) {
    s.oldest_backup = oldest_usable_backup(e, judgement);
  }
  if (!e.packed_segment.empty()) {
    s.finding = Finding::kCompressedWal;
    s.file = as_operand(parent_path(e.segments.front().path));
  } else if (s.saw_only_wal) {
    s.finding = Finding::kWalOnly;
    // A WAL in `DIR/wal` belongs to the data directory DIR.
    const std::string parent = datadir::find(fs, s.dir).member;
    if (!parent.empty() && !separate_wal_dir(fs, parent).empty()) s.file = as_operand(parent);
  } else if (!judgement.mismatches.empty()) {
    describe_mismatch(fs, e, judgement.mismatches.front(), s);
  }
  return s;
}

Situation situation_of(FileSystem& fs, const GivenPaths& given, Finding finding,
                       const std::string& salvaged) {
  Situation s = with_paths(fs, given);
  s.finding = finding;
  s.file = as_operand(salvaged);
  if (finding == Finding::kUnjudged) return s;
  if (finding == Finding::kCorruptFile || finding == Finding::kCorruptFreelist) {
    if (tool::names_piped_input(given.path)) s.finding = Finding::kCorruptPipe;
    // A member that keeps its WAL elsewhere can repair its database too; walctl asks for the path.
    if (s.has_wal || s.ran_truss) s.finding = Finding::kUnjudged;
    return s;
  }
  DataDir own = member_at(fs, s);
  if (own.member.empty()) own.db = s.db;
  if (own.member.empty() && !salvaged.empty())
    s.restored = unused_path(fs, tool::beside(s.file, ".restored"));
  Directory directory(fs, own);
  Result<Evidence> e = directory.read(s.has_wal ? Depth::kFiles : Depth::kSnapDir);
  if (!e) return s;
  if (e->replica) s.finding = Finding::kUnjudged;
  if (finding == Finding::kUnsalvageable && s.has_wal && directory.read(Depth::kDatabase)) {
    e = directory.evidence();
    const Judgement judgement = judge(*e);
    // If the directory is repairable, the WAL can replace the database.
    if (judgement.repair.kind != RepairKind::kRefused) s.finding = Finding::kUnjudged;
    s.oldest_backup = oldest_usable_backup(*e, judgement);
  }
  s.database = state_of_database(*e);
  s.applied = e->applied();
  if (auto result = read_db(fs, salvaged);
      result && (!e->db || e->db->membership.members.empty())) {
    e->db = *std::move(result);
    e->db->foreign = true;  // Its new checksums do not vouch for its records.
  }
  s.members = known_members(*e, s.has_wal ? judge(*e).former_members : MemberIds());
  return s;
}

}  // namespace truss::waltool
