#include "truss/waltool/remember.h"

#include <algorithm>
#include <optional>

#include "db_members.h"
#include "number.h"
#include "truss/bolt/bolt.h"
#include "truss/cluster/member_json.h"
#include "truss/cluster/recovery_rule.h"
#include "truss/common/check.h"
#include "truss/common/crc32c.h"
#include "truss/common/file_writes.h"
#include "truss/common/join.h"
#include "truss/common/own_files.h"
#include "truss/common/rename_over.h"
#include "truss/schema/buckets.h"
#include "truss/schema/membership.h"
#include "truss/schema/records.h"
#include "truss/snap/snap_file.h"
#include "truss/tool/next.h"
#include "truss/tool/unfinished.h"
#include "truss/tool/unlocked_files.h"
#include "truss/waltool/directory.h"
#include "truss/waltool/output_path.h"
#include "truss/waltool/repair.h"
#include "undo_file.h"

namespace truss::waltool {
namespace {

/// Copies the member's database to `path`, applies the WAL entries up to `plan.last` to the copy,
/// and raises its revision by `plan.bump_revision`. Returns the new revision.
/// *Errors:* kCorruption if the WAL no longer matches `evidence`; those of apply::apply_offline()
/// and apply::bump_database(). *Durability:* the copy's contents are on disk, but not its name.
Result<std::int64_t> write_bumped_db(FileSystem& fs, Process& process, const DataDir& dir,
                                     const Evidence& evidence, const RememberPlan& plan,
                                     const std::string& path) {
  const IndexRange unapplied{raft::Index(evidence.db->meta.consistent_index + 1), plan.last};
  TRUSS_TRY(copy_and_sync(fs, dir.db, path));
  ThreadRuntime runtime;
  NullLogger logger;
  const apply::OfflineDatabase db{runtime, fs, process, logger, path};
  if (unapplied.first <= unapplied.last)
    TRUSS_TRY(apply::apply_offline(db, entry_source(fs, dir, evidence, unapplied)));
  return apply::bump_database(db, plan.bump_revision);
}

std::vector<std::string> undo_command(const DataDir& dir) {
  std::vector<std::string> out = {"walctl", "reset-members", "--undo", dir.remember_undo(),
                                  dir.member};
  if (dir.has_separate_wal()) out.insert(out.end(), {"--wal-dir", dir.wal});
  return out;
}

using raft::Index;

// A log without much to come: what a start appends makes its file longer.
constexpr std::uint64_t kSegmentBytes = 64 << 10;
constexpr std::uint64_t kMaxUndoBytes = 16 << 20;
constexpr wal::SegmentName kOpen{};
constexpr wal::SegmentName kSealed{0, Index(UINT64_MAX)};

std::string base_name(const std::string& path) { return path.substr(path.rfind('/') + 1); }

std::string hex_id(std::uint64_t id) { return schema::member_key(id); }

/// `dir`'s first segment trades its name for one that no start opens, or back.
Result<> rename_first(FileSystem& fs, const std::string& dir, const wal::SegmentName& from,
                      const wal::SegmentName& to) {
  TRUSS_TRY(fs.rename(join_path(dir, from.file_name()), join_path(dir, to.file_name())));
  return fs.sync_dir(dir);
}

bool sealed(FileSystem& fs, const std::string& dir) {
  return exists(fs, join_path(dir, kSealed.file_name()));
}

/// What is to be said of a log alone.
struct LogFacts {
  wal::Identity identity;
  std::uint32_t end_crc = 0;
};
Result<LogFacts> facts_of(FileSystem& fs, const std::string& dir) {
  TRUSS_ASSIGN(const Evidence evidence, Directory(fs, {dir, "", ""}).read());
  if (!evidence.identity)
    return fail(Code::kCorruption, dir +
                                       ": cannot determine the member and cluster IDs, because no "
                                       "METADATA record is readable in the WAL");
  return LogFacts{*evidence.identity, evidence.segments.back().end_crc};
}

Result<std::unique_ptr<bolt::DB>> open_db(FileSystem& fs, Process& process,
                                          const std::string& path) {
  return bolt::DB::open(fs, path, {.low_memory = true, .page_checksums = false},
                        [&process](std::string_view why) { process.fatal(why); });
}

Result<> put_members(bolt::DB& db, const DbMembers& members) {
  TRUSS_ASSIGN(bolt::Tx tx, db.begin_write());
  TRUSS_TRY(write_db_members(tx, members));
  return tx.commit();
}

Suggestion another_token() {
  return tool::suggest(tool::typed_with({"--initial-cluster-token", "again"}));
}

/// The ids of which the new members must not be: those here, and those that were removed.
Result<> check_new(const wal::Identity& was, const NewCluster& cluster,
                   const schema::Membership& old) {
  if (was.cluster_id == cluster.id)
    return fail(Code::kInvalidArgument,
                "the new cluster would get the same ID as the current one (" + hex_id(cluster.id) +
                    "); choose a different --initial-cluster-token",
                another_token());
  for (const cluster::Member& member : cluster.members) {
    const auto same = [&](const auto& m) { return m.id == member.id; };
    if (std::ranges::any_of(old.members, same) ||
        std::ranges::find(old.removed, member.id) != old.removed.end())
      return fail(Code::kInvalidArgument,
                  "member ID " + hex_id(member.id.value()) +
                      " would be given to a new member, but the old cluster already used that ID; "
                      "choose a different --initial-cluster-token",
                  another_token());
  }
  return {};
}

DbMembers db_members_of(const NewCluster& cluster, const schema::Membership& old,
                        bool with_conf_state) {
  DbMembers out;
  schema::ConfState conf;
  for (const cluster::Member& member : cluster.members) {
    out.members.emplace_back(schema::member_key(member.id), cluster::member_json(member));
    conf.voters.push_back(member.id.value());
  }
  for (const raft::NodeId id : old.removed)
    out.removed.emplace_back(schema::member_key(id), std::string(schema::kRemovedValue));
  for (const cluster::Member& member : old.members)
    out.removed.emplace_back(schema::member_key(member.id), std::string(schema::kRemovedValue));
  if (with_conf_state) out.conf_state = schema::encode_conf_state(conf);
  return out;
}

snap::V2Membership document_of(const NewCluster& cluster, const schema::Membership& old) {
  snap::V2Membership out;
  for (const cluster::Member& member : cluster.members)
    out.members.push_back({member.id, member.peer_urls, false, {}, {}});
  out.removed = old.removed;
  for (const cluster::Member& member : old.members) out.removed.push_back(member.id);
  std::ranges::sort(out.removed);
  out.version = old.cluster_version;
  return out;
}

Result<> write_undo(FileSystem& fs, tool::Names& names, const DataDir& dir, const UndoFile& undo) {
  const auto keep_owner = [&](const std::string& path) { return names.keep_owner(dir.db, path); };
  return replace_file(fs, dir.remember_undo(), encode_undo(undo), {.before_commit = keep_owner});
}

/// Puts the `.snap` of that name aside, if there is one.
std::string snap_path(const DataDir& dir, raft::SnapshotMark mark) {
  return join_path(dir.snap, snap::snap_file_name(mark));
}
std::string aside(const std::string& path) { return path + ".remembered"; }

/// The copy of the database that gets the revision bump.
std::string new_db_path(const DataDir& dir) { return join_path(dir.snap, "db.remembering"); }

Result<> remove_new_db(FileSystem& fs, const DataDir& dir) {
  return exists(fs, new_db_path(dir)) ? fs.remove(new_db_path(dir)) : Result<>();
}

Result<schema::Membership> membership_in(bolt::DB& db) {
  TRUSS_ASSIGN(bolt::Tx tx, db.begin_read());
  return schema::read_membership(tx);
}

Result<DbMembers> db_members_in(bolt::DB& db) {
  TRUSS_ASSIGN(bolt::Tx tx, db.begin_read());
  return read_db_members(tx);
}

/// `member/lost-data` concerns the old cluster. It is set aside under a name that follows from that
/// of the old WAL, and put back by --undo.
Result<> move_loss_marker(FileSystem& fs, const DataDir& dir, const UndoFile& undo, bool back) {
  std::string from = dir.lost_data();
  std::string to = from + "." + undo.kept;
  if (back) std::swap(from, to);
  if (!exists(fs, from)) return {};
  TRUSS_TRY(rename_over(fs, from, to));
  return fs.sync_dir(dir.member);
}

/// What remember() has at hand.
struct Work {
  FileSystem& fs;
  tool::Names& names;
  Process& process;
  const DataDir& dir;
  const Evidence& evidence;
  const RememberPlan& plan;
  const NewCluster& cluster;

  /// The new log beside the old one, sealed.
  Result<NewLog> make_log(const raft::ConfState& conf) const {
    TRUSS_ASSIGN(auto log, NewLog::create(fs, names, process, dir, {cluster.self, cluster.id},
                                          plan.base, &conf, kSegmentBytes));
    TRUSS_TRY(log.copy(evidence, plan.last, true));
    TRUSS_TRY(log.finish(plan.state));
    TRUSS_TRY(rename_first(fs, NewLog::path_of(dir), kOpen, kSealed));
    return log;
  }

  Result<> put_snap(const snap::V2Membership& document, bool replaced) const {
    const std::string path = snap_path(dir, plan.base);
    if (replaced) TRUSS_TRY(rename_over(fs, path, aside(path)));
    return save_snapshot(fs, names, dir, plan.base, document).transform([](const auto&) {});
  }

  /// Makes `db` a database of the new cluster. Returns the membership that it had.
  Result<schema::Membership> change_members(bolt::DB& db) const {
    TRUSS_ASSIGN(const DbMembers stored, db_members_in(db));
    TRUSS_ASSIGN(schema::Membership old, membership_in(db));
    TRUSS_TRY(put_members(db, db_members_of(cluster, old, stored.conf_state.has_value())));
    return old;
  }

  /// The database that replaces the old one in a recovery with a revision bump.
  struct NewDb {
    schema::Membership old;
    std::int64_t revision = 0;
  };

  Result<NewDb> make_db() const {
    NewDb made;
    const std::string path = new_db_path(dir);
    TRUSS_ASSIGN(made.revision, write_bumped_db(fs, process, dir, evidence, plan, path));
    TRUSS_ASSIGN(const auto db, open_db(fs, process, path));
    TRUSS_ASSIGN(made.old, change_members(*db));
    TRUSS_TRY(names.keep_owner(dir.db, path));
    return made;
  }

  Result<> replace_db(const std::string& kept) const {
    TRUSS_TRY(fs.rename(dir.db, kept));
    TRUSS_TRY(fs.sync_dir(dir.snap));
    TRUSS_TRY(fs.rename(new_db_path(dir), dir.db));
    return fs.sync_dir(dir.snap);
  }

  /// Returns the lines to report in addition to the planned steps.
  Result<std::vector<std::string>> run() const {
    TRUSS_ASSIGN(const auto db, open_db(fs, process, dir.db));
    UndoFile undo;
    undo.was = *evidence.identity;
    undo.now = {cluster.self, cluster.id};
    undo.base = plan.base;
    undo.replaced_snap = exists(fs, snap_path(dir, plan.base));
    TRUSS_ASSIGN(undo.members, db_members_in(*db));
    TRUSS_ASSIGN(const schema::Membership old, membership_in(*db));
    const tool::Unfinished unfinished(new_db_path(dir));
    std::optional<NewDb> new_db;
    if (plan.bump_revision > 0) {
      TRUSS_ASSIGN(new_db, make_db());
      undo.kept_db = base_name(free_name(fs, dir.db + ".remembered"));
    }
    raft::ConfState conf;
    for (const cluster::Member& member : cluster.members) conf.voters.push_back(member.id);
    TRUSS_ASSIGN(auto log, make_log(conf));
    TRUSS_ASSIGN(const LogFacts facts, facts_of(fs, NewLog::path_of(dir)));
    undo.end_crc = facts.end_crc;
    const tool::InterruptGuard steps;
    const std::string kept = free_name(fs, dir.wal + ".remembered");
    const std::string kept_db = join_path(dir.snap, undo.kept_db);
    undo.kept = base_name(kept);
    TRUSS_TRY(write_undo(fs, names, dir, undo));
    TRUSS_TRY(log.put_in_place(kept));
    TRUSS_TRY(move_loss_marker(fs, dir, undo, false));
    TRUSS_TRY(put_snap(document_of(cluster, new_db ? new_db->old : old), undo.replaced_snap));
    TRUSS_TRY(new_db ? replace_db(kept_db) : change_members(*db).transform([](const auto&) {}));
    TRUSS_TRY(rename_first(fs, dir.wal, kSealed, kOpen));
    if (!new_db) return std::vector<std::string>{"kept: " + kept};
    return std::vector<std::string>{"revision: " + std::to_string(new_db->revision),
                                    "kept: " + kept, "kept: " + kept_db};
  }
};

/// Whether a member has written to the new WAL that `undo` describes.
bool has_run_since(FileSystem& fs, const DataDir& dir, const UndoFile& undo, const LogFacts& log) {
  return log.identity == undo.now && !sealed(fs, dir.wal) && log.end_crc != undo.end_crc;
}

/// Fails if an earlier remember() is unfinished or can still be undone. The undo file of an older
/// recovery is useless, so it may be replaced.
Result<> check_no_pending_undo(FileSystem& fs, const DataDir& dir) {
  const std::string path = dir.remember_undo();
  if (!exists(fs, path)) return {};
  const auto undo = read_file(fs, path, kMaxUndoBytes).and_then(decode_undo);
  if (const auto log = facts_of(fs, dir.wal); undo && log) {
    const bool unrelated = log->identity != undo->was && log->identity != undo->now;
    if (unrelated || has_run_since(fs, dir, *undo, *log)) return {};
  }
  return fail(
      Code::kAlreadyExists,
      path +
          " was left by an earlier `walctl reset-members`: undo that run with --undo, or move "
          "the file away",
      tool::suggest(undo_command(dir)));
}

/// The `.snap` files as before.
Result<> restore_snap(FileSystem& fs, const DataDir& dir, const UndoFile& undo) {
  const std::string path = snap_path(dir, undo.base);
  if (undo.replaced_snap) {
    if (exists(fs, aside(path))) TRUSS_TRY(rename_over(fs, aside(path), path));
  } else if (exists(fs, path)) {
    TRUSS_TRY(fs.remove(path));
  }
  return fs.sync_dir(dir.snap);
}

/// Fails if the old WAL or database that --undo needs has been deleted.
Result<> check_kept_files(FileSystem& fs, Process& process, const DataDir& dir,
                          const UndoFile& undo, const std::string& kept) {
  const auto missing = [](const std::string& path) {
    return fail(Code::kFailedPrecondition,
                path + ": cannot undo because this copy of the old data is missing; put it back");
  };
  if (!exists(fs, kept) && !exists(fs, NewLog::path_of(dir))) return missing(kept);
  const std::string kept_db = join_path(dir.snap, undo.kept_db);
  if (undo.kept_db.empty() || exists(fs, kept_db)) return {};
  if (!exists(fs, dir.db)) return missing(kept_db);
  // After a crash, the old database may be in its place.
  TRUSS_ASSIGN(const auto db, open_db(fs, process, dir.db));
  TRUSS_ASSIGN(const DbMembers now, db_members_in(*db));
  return now == undo.members ? Result<>() : missing(kept_db);
}

Result<> restore_db(FileSystem& fs, Process& process, const DataDir& dir, const UndoFile& undo) {
  if (!undo.kept_db.empty()) {
    const std::string kept = join_path(dir.snap, undo.kept_db);
    if (exists(fs, kept)) TRUSS_TRY(rename_over(fs, kept, DataDir::in_member(dir.member).db));
    return fs.sync_dir(dir.snap);
  }
  TRUSS_ASSIGN(const auto db, open_db(fs, process, dir.db));
  TRUSS_ASSIGN(const DbMembers now, db_members_in(*db));
  return now == undo.members ? Result<>() : put_members(*db, undo.members);
}

/// Puts the old log back and leaves the new one, sealed, where the old one was kept.
Result<> restore_log(FileSystem& fs, tool::Names& names, const DataDir& dir,
                     const std::string& kept) {
  const std::string old = exists(fs, kept) ? kept : NewLog::path_of(dir);
  return exchange_logs(fs, names, dir.wal, old);
}

Result<> remove_new_log(FileSystem& fs, const std::string& path, const wal::Identity& identity) {
  if (!exists(fs, path)) return {};
  const auto facts = facts_of(fs, path);
  if (facts && facts->identity != identity) return {};
  return remove_own_directory(fs, path);
}

}  // namespace

Result<RememberPlan> plan_remember(const Evidence& evidence, const Judgement& judgement,
                                   std::uint64_t bump_revision) {
  if (judgement.repair.kind == RepairKind::kRefused)
    return fail(Code::kFailedPrecondition,
                "cannot use this directory because `walctl fsck` rates it as " +
                    verdict_name(judgement.verdict) + ": run walctl fsck for details");
  if (!evidence.has_db() && evidence.has_snap_dir && judgement.verdict == Verdict::kClean)
    return fail(Code::kFailedPrecondition,
                "cannot use this directory yet because its database is missing: start the member "
                "once, which rebuilds the database from the WAL even without a quorum, then stop "
                "the member and try again");
  if (!evidence.db || evidence.db_lost() || evidence.db->meta.consistent_index == 0)
    return fail(Code::kFailedPrecondition,
                "cannot use this directory because its database is missing, corrupt or has applied "
                "no entries");
  const Index applied(evidence.db->meta.consistent_index);
  for (const Index received : evidence.received_dbs) {
    if (received > applied)
      return fail(Code::kFailedPrecondition,
                  "a database received from the leader at entry " + number(received) +
                      " has not been installed yet: start the member once to install it, then stop "
                      "the member and try again");
  }
  RememberPlan plan;
  if (judgement.applied) {
    plan.base = *judgement.applied;
  } else {
    const auto snap = std::ranges::find_if(
        evidence.snaps, [&](const SnapFacts& s) { return s.readable && s.mark.index <= applied; });
    if (snap == evidence.snaps.end() || snap->mark.index == Index(0))
      return fail(Code::kFailedPrecondition,
                  "cannot start a new WAL: the term of the last applied entry, " + number(applied) +
                      ", is unknown, and there is no usable .snap file");
    plan.base = snap->mark;
  }
  plan.last = evidence.entries.good_through(plan.base.index);
  if (plan.last < judgement.needed && plan.base.index < judgement.needed)
    return fail(Code::kFailedPrecondition,
                "entry " + number(plan.last + 1) + " is committed but is missing from the WAL");
  const auto* last = evidence.entries.find(plan.last);
  plan.bump_revision = bump_revision;
  if (bump_revision > 0 && last && plan.last > plan.base.index) plan.base = {plan.last, last->term};
  plan.state.term =
      std::max({evidence.state.term, plan.base.term, last ? last->term : raft::Term()});
  plan.state.vote = raft::kNoNode;
  plan.state.commit =
      std::clamp(std::max(evidence.state.commit, judgement.committed), plan.base.index, plan.last);
  for (const ConfChangeAt& change : evidence.conf_changes)
    if (change.index > plan.base.index && change.index <= plan.last)
      plan.dropped_changes.push_back(change.index);
  return plan;
}

Result<std::string> content_id(FileSystem& fs, const DataDir& dir, const Evidence& evidence) {
  // Directories that were restored from different snapshots can have equal WALs.
  tool::UnlockedFiles files(fs);
  TRUSS_ASSIGN(const auto db,
               bolt::DB::open(files, dir.db, {.read_only = true, .low_memory = true}));
  TRUSS_ASSIGN(bolt::Tx tx, db->begin_read());
  TRUSS_ASSIGN(auto keys, tx.bucket(schema::bucket_name(schema::BucketId::kKey)));
  std::uint32_t crc = 0;
  if (keys) {
    bolt::Cursor cursor = keys->cursor();
    TRUSS_ASSIGN(auto record, cursor.first());
    while (record) {
      crc = crc32c(record->value, crc32c(record->key, crc));
      TRUSS_ASSIGN(record, cursor.next());
    }
  }
  const wal::Identity& was = evidence.identity.value();
  return hex_id(was.cluster_id) + "-" + hex_id(was.node_id.value()) + "-" +
         std::to_string(evidence.db->meta.consistent_index) + "-" +
         hex_id(evidence.segments.back().end_crc) + "-" + hex_id(crc);
}

Result<> check_remember(FileSystem& fs, tool::Names& names, const DataDir& dir,
                        const Evidence& evidence, const NewCluster& cluster) {
  TRUSS_CHECK(evidence.identity && evidence.db, "a plan was made of this evidence");
  TRUSS_TRY(check_no_pending_undo(fs, dir));
  TRUSS_TRY(check_new(*evidence.identity, cluster, evidence.db->membership));
  return names.check_exchangeable(dir.wal);
}

std::vector<std::string> remember_steps(const DataDir& dir, const Evidence& evidence,
                                        const RememberPlan& plan, const NewCluster& cluster) {
  std::vector<std::string> out;
  const std::string members = join_words(cluster.members, ", ", [](const cluster::Member& member) {
    return member.name + " (" + hex_id(member.id.value()) + ")";
  });
  out.push_back("this directory becomes member " + hex_id(cluster.self.value()) +
                " of the new cluster " + hex_id(cluster.id) + ", whose members are: " + members);
  if (evidence.identity)
    out.push_back("members of the old cluster " + hex_id(evidence.identity->cluster_id) +
                  " cannot communicate with the new cluster");
  if (plan.bump_revision > 0)
    out.emplace_back("apply all WAL entries to a copy of the database, and raise its revision");
  out.push_back("write " + dir.remember_undo());
  out.push_back("write a new WAL (snapshot index " + number(plan.base.index) + ", last index " +
                number(plan.last) + "), and keep the old WAL as " + dir.wal + ".remembered.N");
  for (const Index index : plan.dropped_changes)
    out.push_back("replace the membership change in entry " + number(index) +
                  " with an empty entry");
  out.push_back("write " + snap_path(dir, plan.base));
  out.push_back(plan.bump_revision > 0
                    ? "replace " + dir.db + " with the copy, which has the new member list"
                    : "write the new member list to " + dir.db);
  return out;
}

Result<std::vector<std::string>> remember(FileSystem& fs, tool::Names& names, Process& process,
                                          const DataDir& dir, const Evidence& evidence,
                                          const RememberPlan& plan, const NewCluster& cluster) {
  TRUSS_ASSIGN(const LogLock lock, LogLock::take(fs, dir));
  TRUSS_TRY(check_remember(fs, names, dir, evidence, cluster));
  const auto results = Work{fs, names, process, dir, evidence, plan, cluster}.run();
  if (!results) {
    (void)remove_new_db(fs, dir);
    Error error = without_temporary(results.error(), new_db_path(dir), dir.db, dir.db);
    if (plan.bump_revision > 0) error = cluster::with_keep_revisions_advice(std::move(error));
    return Unexpected(std::move(error));
  }
  auto steps = remember_steps(dir, evidence, plan, cluster);
  steps.insert(steps.end(), results->begin(), results->end());
  steps.push_back("to undo this before a member starts, run: " +
                  tool::command_line(undo_command(dir)));
  return steps;
}

Result<std::vector<std::string>> undo_remember(FileSystem& fs, tool::Names& names, Process& process,
                                               const DataDir& dir, const std::string& undo_file) {
  TRUSS_ASSIGN(const std::string text, read_file(fs, undo_file, kMaxUndoBytes));
  TRUSS_ASSIGN(const UndoFile undo, decode_undo(text));
  TRUSS_ASSIGN(const LogLock lock, LogLock::take(fs, dir));
  const tool::InterruptGuard steps;
  TRUSS_ASSIGN(const LogFacts facts, facts_of(fs, dir.wal));
  const std::string kept = join_path(parent_path(dir.wal), undo.kept);
  if (facts.identity == undo.now) {
    if (has_run_since(fs, dir, undo, facts))
      return fail(Code::kFailedPrecondition,
                  dir.wal +
                      ": cannot undo because a member has since run on this directory, and that "
                      "member's writes would be lost; the old WAL is in " +
                      kept);
    TRUSS_TRY(check_kept_files(fs, process, dir, undo, kept));
    if (!sealed(fs, dir.wal)) TRUSS_TRY(rename_first(fs, dir.wal, kOpen, kSealed));
    TRUSS_TRY(restore_db(fs, process, dir, undo));
    TRUSS_TRY(restore_snap(fs, dir, undo));
    TRUSS_TRY(move_loss_marker(fs, dir, undo, true));
    TRUSS_TRY(restore_log(fs, names, dir, kept));
  } else if (facts.identity != undo.was) {
    return fail(Code::kFailedPrecondition,
                dir.wal + ": this WAL belongs to neither the old nor the new cluster recorded in " +
                    undo_file);
  }
  TRUSS_TRY(remove_new_log(fs, kept, undo.now));
  TRUSS_TRY(remove_new_log(fs, NewLog::path_of(dir), undo.now));
  TRUSS_TRY(remove_new_db(fs, dir));
  TRUSS_TRY(fs.remove(undo_file));
  TRUSS_TRY(fs.sync_dir(parent_path(undo_file)));
  return std::vector<std::string>{"this directory is member " + hex_id(undo.was.node_id.value()) +
                                  " of cluster " + hex_id(undo.was.cluster_id) + " again"};
}

}  // namespace truss::waltool
