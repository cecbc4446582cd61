#include "truss/waltool/wal_tail.h"

#include <algorithm>

#include "number.h"
#include "truss/cluster/member_json.h"
#include "truss/datadir/database_owner.h"
#include "truss/recovery/wal_coverage.h"
#include "truss/snap/snap_file.h"
#include "truss/waltool/known_members.h"

namespace truss::waltool {
namespace {

/// Returns the last of the intact entries up to `intact` that is known to be committed.
Index proven_commit(const Evidence& e, Index intact) {
  // After a fault, the commit index may come from the sync record. It then says nothing about the
  // entries of earlier terms, because the lost records may have replaced them.
  const bool trusted =
      e.faults.empty() || e.has_entry({std::min(e.state.commit, intact), e.state.term});
  Index commit = trusted ? e.state.commit : e.last_state.commit;
  for (const raft::SnapshotMark& mark : e.marks) {
    if (e.has_entry(mark)) commit = std::max(commit, mark.index);
  }
  return std::min(commit, intact);
}

/// Whether the cluster has rejected the addition `at`, as it does if the peer URL is in use.
/// `before` holds the accepted changes that precede it.
bool is_rejected_addition(const Evidence& before, const ConfChangeAt& at) {
  const std::uint64_t id = at.change.node_id.value();
  const bool adds = at.change.type == raft::ConfChangeType::kAddNode ||
                    at.change.type == raft::ConfChangeType::kAddLearnerNode;
  if (!adds || before.db->find_member(id) != nullptr || before.db->has_removed(id)) return false;
  if (at.index <= before.applied()) return !before.db->membership.members.empty();
  const auto added = cluster::parse_member_json(at.change.context.view());
  if (!added) return false;
  KnownMembers known = known_members(before);
  known.peers.push_back(known.self);
  return std::ranges::any_of(known.peers, [&](const cluster::Member& member) {
    const std::vector<std::string>& urls = added->member.peer_urls;
    return member.id != at.change.node_id &&
           std::ranges::find_first_of(member.peer_urls, urls) != member.peer_urls.end();
  });
}

/// Whether the member would elect itself after a restart, and thereby commit its whole log. Only
/// the membership changes up to `commit` are in effect at that time.
bool is_only_voter(const Evidence& e, Index commit) {
  const Index founded = founded_through(e);
  Evidence in_effect = e;
  in_effect.conf_changes.clear();
  for (const ConfChangeAt& at : e.conf_changes) {
    if (at.index <= founded || (at.index <= commit && !is_rejected_addition(in_effect, at)))
      in_effect.conf_changes.push_back(at);
  }
  return known_members(in_effect).is_sole_voter();
}

/// Returns why no entry may be applied to the database, or an empty string.
std::string obstacle_to_replay(const Evidence& e, Index applied) {
  for (const Mismatch& mismatch : mismatches_of(e)) {
    if (mismatch.snap.empty()) return mismatch.why;
  }
  if (applied == Index(0) && e.db->revision > 1)
    return "the database has keys but no consistent index, so its place in the WAL is unknown";
  // A snapshot from the leader replaces the entries before it, which may never have been committed.
  for (const raft::SnapshotMark& mark : e.marks) {
    const auto* run = e.entries.find(mark.index);
    const bool received =
        run == nullptr || run->kind == EntryKind::kInSnapshot || e.contradicts(mark);
    if (received && mark.index > applied && mark.index <= e.state.commit)
      return "the database ends at entry " + number(applied) +
             ", but the WAL continues from a snapshot at entry " + number(mark.index);
  }
  return {};
}

/// Whether a fault may hide an acknowledged entry. A crash tears records, but flips no bit.
bool may_hide_entries(const Evidence& e, Index intact) {
  const auto destroys = [](const Fault& f) { return !f.corrected && !wal::is_only_unusual(f); };
  if (std::ranges::none_of(e.faults, destroys)) return false;
  return has_corrupt_end(e, intact) || judge(e).verdict >= Verdict::kLost;
}

/// Returns why the directory may have held acknowledged writes after the entry `intact`.
std::string loss_after(const Evidence& e, Index intact) {
  const Index known = e.last_known();
  if (known > intact || e.ends_before_sync || e.lost_data)
    return "the WAL entries after " + number(intact) + " are corrupt or missing";
  if (known < intact) return "the WAL ends before the database's last entry, " + number(intact);
  return may_hide_entries(e, intact) ? "the WAL has a corrupt record" : "";
}

/// Whether the entries after `commit` are older than a snapshot from the leader, which has replaced
/// them.
bool is_replaced_after(const Evidence& e, Index commit) {
  const auto* next = e.entries.find(commit + 1);
  return next != nullptr && next->term < overruling_mark(e, commit).term;
}

/// Whether a restored member has stopped before its first database commit. Its database then shares
/// no write with its WAL, so the member's own check decides whether to apply the WAL.
bool awaits_first_commit(FileSystem& fs, const Evidence& e) {
  return e.examination.doubt == Examination::Doubt::kNoCommonWrite &&
         e.applied() == founded_through(e) &&
         recovery::check_database_belongs(*e.db, recovery::replayable_wal(fs, e.paths.wal), e.paths,
                                          fs);
}

/// Ignores a record that predates the last segment, as it does between a repair and the next start.
std::optional<wal::SyncRecord> current_sync_record(FileSystem& fs, const std::string& wal_dir) {
  const auto record = wal::read_sync_record(fs, wal_dir);
  const auto names = segments_of(fs, wal_dir);
  return record && names && names->back().sequence > record->end.sequence ? std::nullopt : record;
}

/// Returns a warning if the WAL has a write after `applied`, or else an empty string. Other entries
/// are ignored, because etcd 3.4 does not store their index in the database.
std::string warning_of_newer_writes(FileSystem& fs, const DataDir& dir, Index applied) {
  const auto names = segments_of(fs, dir.wal);
  if (!names) return {};
  const auto writes = [](const LogEntry& entry) { return may_write_keys(entry.request()); };
  const Index first =
      find_entry(fs, dir, applied, writes, segments_from(*names, applied)).value_or(Index());
  if (first == Index()) return {};
  return "the database lacks the log entries from " + number(first) +
         " on, which are only in the member's WAL and may be acknowledged writes";
}

}  // namespace

TailPlan plan_tail(const Evidence& evidence) {
  const Index applied = evidence.applied();
  TailPlan plan{applied, applied, 0, obstacle_to_replay(evidence, applied)};
  if (!plan.problem.empty()) return plan;
  const Index intact = evidence.entries.good_through(applied);
  const Index commit = std::max(applied, proven_commit(evidence, intact));
  plan.last = is_replaced_after(evidence, commit) ? commit : intact;
  if (!is_only_voter(evidence, commit)) plan.undecided = plan.last.value() - commit.value();
  plan.problem = evidence.db_lost() ? "the database is corrupt: " + evidence.database.error
                                    : loss_after(evidence, intact);
  return plan;
}

Result<WalTail> read_tail(FileSystem& fs, const std::string& path, const std::string& wal_dir,
                          Depth least) {
  WalTail tail;
  TRUSS_ASSIGN(const DataDir dir, locate(fs, path, wal_dir));
  Directory directory(fs, dir);
  Evidence& e = tail.evidence;
  TRUSS_ASSIGN(e, directory.read());
  const recovery::Start start = recovery::start_of(e, recovery::Bootstrap::kRecords);
  if (start.received_db) {
    e.paths.db = join_path(e.paths.snap, snap::snap_db_file_name(start.snapshot.index));
    TRUSS_ASSIGN(e.db, read_db(fs, e.paths.db));
    e.database = {DatabaseCondition::kReadable};
    // etcd 3.4 does not store the index of an entry that changes no key.
    std::uint64_t& index = e.db->meta.consistent_index;
    index = std::max(index, start.snapshot.index.value());
  }
  if (!e.db) return fail(Code::kCorruption, e.paths.db + ": the database is unreadable");
  tail.plan = plan_tail(e);
  if ((tail.plan.entries() == 0 && least < Depth::kDatabase) || start.received_db) return tail;
  // Only the revisions reveal a database from another history of a member with the same ID.
  TRUSS_ASSIGN(e, directory.read(Depth::kDatabase));
  // The doubt remains, because the database of another restored backup looks the same.
  if (awaits_first_commit(fs, e)) e.examination.mismatch.clear();
  tail.plan = plan_tail(e);
  return tail;
}

std::string warning_of_newer_entries(FileSystem& fs, const std::string& db, std::uint64_t applied) {
  datadir::DataDir member = datadir::owner_of_database(fs, db);
  if (member.db.empty()) return {};
  member.wal = separate_wal_dir(fs, member.db, member.wal);
  if (!member.wal.empty() && !wal::has_wal(fs, member.wal)) member.wal.clear();
  // Truss's sync record is older than a database that another program wrote last, and may describe
  // another history. The WAL itself must then be read, as it must without that record.
  const auto synced = member.wal.empty() ? std::nullopt : current_sync_record(fs, member.wal);
  if (read_db(fs, db).value_or(schema::Summary()).foreign || (!member.wal.empty() && !synced))
    return member.wal.empty() ? "" : warning_of_newer_writes(fs, member, raft::Index(applied));
  if (synced && applied < synced->log.last_index.value()) {
    return "the database lacks the last " +
           std::to_string(synced->log.last_index.value() - applied) +
           " log entries, which are only in the member's WAL and may be acknowledged writes";
  }
  // Only the Truss releases that commit the database infrequently write the WAL location file.
  const bool commits_rarely = exists(fs, member.wal_location());
  if (!member.wal.empty() || !commits_rarely) return {};
  return "the member's WAL is not in its data directory; if the member was not stopped cleanly, "
         "the database can lack the last acknowledged writes";
}

bool lacks_wal(FileSystem& fs, const std::string& path) {
  if (!fs.stat(path).value_or(FileInfo()).directory) return false;
  const auto where = locate(fs, path, "");
  return !where && where.error().code == Code::kNotFound;
}

Result<> check_wal_applies(FileSystem& fs, const std::string& dir) {
  if (lacks_wal(fs, dir)) {
    return fail(Code::kFailedPrecondition,
                "the directory has no WAL, so acknowledged writes may be missing");
  }
  const auto tail = read_tail(fs, dir, "");
  const std::string problem = tail ? tail->plan.problem : tail.error().message;
  if (problem.empty()) return {};
  const bool is_corrupt = tail ? tail->evidence.db_lost() : tail.error().code == Code::kCorruption;
  return fail(is_corrupt ? Code::kCorruption : Code::kFailedPrecondition,
              "cannot apply the WAL, so acknowledged writes may be missing: " + problem);
}

}  // namespace truss::waltool
